package archive

import (
	"context"
	"errors"
	"maps"
	"slices"

	"holdfast/backend/internal/objectstore"
)

// probe finds unreadable objects of a term with few requests. It tries the snapshots from the newest on until one can
// be read, and what the listing puts in doubt: each such snapshot, and both ends of a run of such segments.
func (v *inventory) probe(ctx context.Context, store objectstore.Store, objects []*object) error {
	readable := false
	for i, o := range slices.Backward(objects) {
		inRun := !o.snapshot && i > 0 && objects[i-1].doubtful && i+1 < len(objects) && objects[i+1].doubtful
		if wanted := o.snapshot && !readable || o.doubtful && !inRun; !wanted {
			continue
		}
		d := &damage{o, store.Stat(ctx, o.name)}
		if readable = readable || o.snapshot && d.cause == nil; d.unreadable() {
			v.damaged[o.name] = d
		} else if d.cause != nil && !d.deleted() {
			return d.cause
		}
	}
	return nil
}

// trusting returns an inventory in which some of the unreadable objects count as intact.
func (v *inventory) trusting(trusted func(*object) bool) *inventory {
	next := v.withDamage(nil)
	maps.DeleteFunc(next.damaged, func(_ string, d *damage) bool { return d.unreadable() && trusted(d.object) })
	return next
}

// Excluded names the objects that Ranges leaves out, because they are known to be unreadable or damaged.
func (c *Catalog) Excluded() error { return errors.Join(c.view.damages()...) }
