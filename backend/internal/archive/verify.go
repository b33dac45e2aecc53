package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"holdfast/backend/internal/encryption"
	"holdfast/backend/internal/format/aof"
)

// Verify implements Timeline. It also reports a missing object that has left a hole. A gap after which a
// master has restarted the backup is no error.
func (c *Catalog) Verify(ctx context.Context, progress io.Writer) []error {
	var found []*damage
	var failure error
	lacking := map[string]error{} // one object stands for all that need the same key
	c.readAll(ctx, orDiscard(progress), func(err error) bool {
		if d, ok := errors.AsType[*damage](err); ok {
			found = append(found, d)
		} else if errors.Is(err, encryption.ErrKey) {
			lacking[errors.Unwrap(err).Error()] = err
		} else {
			failure = err
		}
		return failure == nil
	})
	c.exclude(ctx, found...)
	faults := append(c.view.missing(), c.view.damages()...)
	if n := len(faults); n > 0 {
		faults[n-1] = fmt.Errorf("%w; %s", faults[n-1], c.view.restorable())
	}
	for _, cause := range slices.Sorted(maps.Keys(lacking)) {
		faults = append(faults, lacking[cause])
	}
	if failure != nil {
		faults = append(faults, failure)
	}
	return faults
}

// VerifyListing is like Verify, but downloads no data. It only asks whether the newest snapshot can be read.
func (c *Catalog) VerifyListing(ctx context.Context) error {
	err := fmt.Errorf("group %s: no time can be restored", c.group)
	if newest := c.view.all[0].newest(); newest != nil {
		err = c.store.Stat(ctx, lastOf(newest.snapshots).name)
	}
	return errors.Join(slices.Concat(c.view.missing(), c.view.damages(), []error{err})...)
}

// Requests estimates how many requests to S3 it took to load c.
func (c *Catalog) Requests() int {
	const pageSize = 1000
	objects := 0
	for _, ofTerm := range c.view.objects {
		objects += len(ofTerm)
	}
	return 2 + objects/pageSize + len(c.view.terms) + len(c.view.damaged)
}

// readAll reads every object, and passes the result to proceed until that returns false.
func (c *Catalog) readAll(ctx context.Context, progress io.Writer, proceed func(error) bool) {
	var segments []piece
	for _, t := range slices.Backward(c.view.terms) {
		for _, o := range c.view.objects[t.ID] {
			if !o.snapshot {
				segments = append(segments, whole(o))
			} else if !proceed(c.copySnapshot(ctx, io.Discard, o, progress)) {
				return
			}
		}
	}
	for got := range fetch(ctx, c.store, segments) {
		if !proceed(got.walk(func(*aof.Unit, uint64) {})) {
			return
		}
		report(progress, got.object.size)
	}
}

// missing returns an error for each object that is known to be lost. An undone branch counts for as long as its
// fork can be restored: after that, pruning may have begun to delete it.
func (v *view) missing() (faults []error) {
	for i, b := range v.all {
		if b.undone() && b.parent.restoring(b.base) == nil {
			continue
		}
		chains := connect(b.parts) // with the damaged objects, which have errors of their own
		faults = append(faults, v.holes(b, chains)...)
		if i == 0 && len(faults) == 0 && len(lastOf(chains).snapshots) == 0 {
			faults = append(faults, fmt.Errorf("a snapshot is missing, or is still being uploaded: none precedes %s", b.last().name))
		}
	}
	return faults
}

// holes returns an error for each chain whose beginning is lost. Pruning may leave segments before the first
// snapshot, though no empty one, and leaves objects that are locked, or dated in the future.
func (v *view) holes(b *branch, chains []*chain) (faults []error) {
	last := b.last()
	plausible := func(o *object) bool {
		return o.time <= v.now+maxSkew && o.stored <= max(v.now, last.stored)+maxSkew && !v.hasExpired(o)
	}
	afterSnapshot, end := b.undone(), b.base
	for _, c := range chains {
		switch {
		case b.undone() && c.from <= b.base, c.restarted() || !plausible(c.first()):
		case slices.Contains(c.empty, c.from):
			faults = append(faults, fmt.Errorf("an object is missing: no snapshot or segment leads to %s", c.first().name))
		case afterSnapshot:
			faults = append(faults, fmt.Errorf("an object is missing: nothing has the stream from offset %d to %d, before %s",
				end, c.from, c.first().name))
		}
		afterSnapshot, end = afterSnapshot || slices.ContainsFunc(c.snapshots, plausible), c.to
	}
	return faults
}
