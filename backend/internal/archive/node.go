package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
)

// ErrNoNode is wrapped by the error of OpenNode for a path that has no files of a node.
var ErrNoNode = errors.New("no data files of a node")

// OpenNode returns the history in a node's own files, which reaches back to their last rewrite. dir is the
// directory of a node, of its append-only files, of `holdfast serve` or of `holdfast up`, or one of the
// files. The node may be running: OpenNode changes and locks nothing, and ignores what is written later.
// The History is an io.Closer.
func OpenNode(ctx context.Context, dir string) (History, error) {
	found, err := findNodes(dir)
	if err != nil {
		return nil, err
	}
	t := &nodeTimeline{}
	if err := t.open(ctx, found); err != nil {
		return nil, errors.Join(err, t.Close())
	}
	return t, nil
}

// nodeTimeline is the History in the files of one or more nodes of a group. The files with the furthest
// position define the history. The others may reach further back, or have more exact times.
type nodeTimeline struct {
	histories []*nodeHistory // the furthest first
	skipped   []error        // why other files could not be opened
}

func (t *nodeTimeline) open(ctx context.Context, found []nodePaths) error {
	for _, paths := range found {
		histories, err := paths.open(ctx)
		if t.histories = append(t.histories, histories...); err != nil {
			t.skipped = append(t.skipped, err)
		}
	}
	if len(t.histories) == 0 || ctx.Err() != nil {
		return cmp.Or(ctx.Err(), errors.Join(t.skipped...))
	}
	slices.SortStableFunc(t.histories, func(a, b *nodeHistory) int { return b.end.compare(a.end) })
	for _, h := range t.histories {
		if first := t.histories[0]; h.dir != first.dir && h.group != first.group {
			return fmt.Errorf("%s and %s belong to different groups: name one of them", first.dir, h.dir)
		}
	}
	return nil
}

// Close closes the files.
func (t *nodeTimeline) Close() (err error) {
	for _, h := range t.histories {
		err = errors.Join(err, h.files.close())
	}
	return err
}

func (t *nodeTimeline) Group() string { return t.histories[0].group }

func (t *nodeTimeline) Branch() Branch { return Branch{} }

func (t *nodeTimeline) Ranges() []Range { return t.longest().ranges() }

// longest returns the history that reaches back furthest, of those that have the last write.
func (t *nodeTimeline) longest() *nodeHistory {
	current := slices.DeleteFunc(slices.Clone(t.histories), func(h *nodeHistory) bool { return !h.hasAllOf(t.histories[0]) })
	return slices.MinFunc(current, func(a, b *nodeHistory) int { return a.base.compare(b.base) })
}

// Resolve returns the furthest point that any history gives for a target. A time never includes a later
// write, but a replica that lagged has stamped some earlier ones too late.
func (t *nodeTimeline) Resolve(ctx context.Context, target Target) (best Point, err error) {
	furthest := t.histories[0]
	for _, h := range t.histories {
		if !h.canAnswer(target, furthest) || best.in != nil && target.Time.IsZero() {
			continue
		}
		if unfit := h.unfitFor(target); unfit != nil {
			err = cmp.Or(err, unfit)
		} else if p, failed := resolve(nodeResolver{h, ctx}, target); errors.As(failed, new(selectionError)) {
			return Point{}, failed
		} else if failed != nil {
			err = cmp.Or(err, failed)
		} else if best.in == nil || p.at.compare(best.at) > 0 {
			best = p
		}
	}
	if best.in == nil {
		return best, err
	}
	best.FilesTime, best.FilesEnd = furthest.files.last().modified, furthest.end.offset
	for _, err := range t.skipped {
		best.Warnings = append(best.Warnings, fmt.Sprintf("Files that may have later writes were left out: %v.", err))
	}
	return best, nil
}

func (t *nodeTimeline) Read(ctx context.Context, p Point, progress io.Writer) (_ io.ReadCloser, err error) {
	if !slices.Contains(t.histories, p.in) || p.Position != p.at.position() { // p is not from t.Resolve
		if p, err = t.Resolve(ctx, Target{Position: p.Position}); err != nil {
			return nil, err
		}
	}
	return io.NopCloser(p.in.files.readUpTo(ctx, p.at, progress)), nil
}

func (t *nodeTimeline) Verify(ctx context.Context, progress io.Writer) []error {
	all := slices.Clone(t.skipped)
	for _, h := range t.histories {
		if err := h.files.verifyBase(ctx, progress); err != nil {
			h.damage, h.unusable = err, true
		}
		if h.damage != nil {
			all = append(all, h.damage)
		}
	}
	return all
}
