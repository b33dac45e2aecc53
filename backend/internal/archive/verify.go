package archive

import (
	"context"
	"fmt"
	"io"
	"slices"
)

// Verify implements Timeline. It also reports a missing object that later segments depend on. A gap after
// which a master has begun anew is no error.
func (c *Catalog) Verify(ctx context.Context, progress io.Writer) []error {
	faults := c.view().missing()
	failure := c.readAll(ctx, orDiscard(progress))
	v := c.view()
	seen := map[*object]bool{}
	for _, d := range v.damaged {
		if !seen[d.object] {
			faults, seen[d.object] = append(faults, d), true
		}
	}
	if len(faults) > 0 {
		remains := v.restorable()
		for i, err := range faults {
			faults[i] = fmt.Errorf("%w; %s", err, remains)
		}
	}
	if failure != nil {
		faults = append(faults, failure)
	}
	return faults
}

// readAll excludes every damaged object. It stops at an error of the store.
func (c *Catalog) readAll(ctx context.Context, progress io.Writer) error {
	v := c.view()
	var segments []piece
	for _, t := range slices.Backward(v.terms) {
		for _, o := range v.objects[t.ID] {
			if !o.snapshot {
				segments = append(segments, whole(o))
			} else if _, err := c.copySnapshot(ctx, io.Discard, o, progress); err != nil && !c.exclude(err) {
				return err
			}
		}
	}
	for got := range fetch(ctx, c.store, segments) {
		if err := got.walk(func(step) {}); err != nil && !c.exclude(err) {
			return err
		}
		report(progress, got.object.size)
	}
	return nil
}

// missing returns an error for each object that the surviving history has lost. Pruning may leave segments
// before the first snapshot, and leaves objects that a wrong clock has dated in the future.
func (v *view) missing() (faults []error) {
	if len(v.all) == 0 {
		return nil
	}
	chains, based := connect(v.all[0].parts), false
	for i, c := range chains {
		if based && c.severed() && c.pieces[0].object.time <= v.now+slack {
			faults = append(faults, fmt.Errorf("an object is missing: nothing has the stream from offset %d to %d, before %s",
				chains[i-1].to, c.from, c.pieces[0].object.name))
		}
		based = based || slices.ContainsFunc(c.snapshots, func(s *object) bool { return s.time <= v.now+slack })
	}
	if last := lastOf(chains); len(faults) == 0 && len(last.snapshots) == 0 {
		faults = append(faults, fmt.Errorf("a snapshot is missing, or is still being uploaded: none precedes %s", v.all[0].last().name))
	}
	return faults
}
