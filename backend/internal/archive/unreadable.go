package archive

import (
	"context"
	"errors"
	"maps"
	"slices"

	"holdfast/backend/internal/backup/objectstore"
)

// probe finds unreadable objects with few requests. It tries the snapshots from the newest on until one can be read,
// those of terms without a header, and the suspects. Any other shows when it is needed.
func (v *inventory) probe(ctx context.Context, store objectstore.Store) error {
	readable := false
	for _, t := range v.terms {
		_, hasHeader := v.keys[t.ID]
		readable = readable && hasHeader
		suspect := suspects(v.objects[t.ID])
		for _, o := range slices.Backward(v.objects[t.ID]) {
			if !suspect[o] && (readable || !o.snapshot) {
				continue
			}
			switch d := (&damage{o, store.Stat(ctx, o.name)}); {
			case d.cause == nil:
				readable = readable || o.snapshot
			case d.unreadable():
				v.damaged[o.name] = d
			case !d.deleted():
				return d.cause
			}
		}
	}
	return nil
}

// suspects returns the doubtful objects of a term that decide its ranges: the snapshots, and the first segment after
// each snapshot. That one may precede the snapshot by name.
func suspects(objects []*object) map[*object]bool {
	found, first := map[*object]bool{}, true
	for i, o := range objects {
		if o.doubtful && (first || o.snapshot || i+1 < len(objects) && objects[i+1].snapshot) {
			found[o], first = true, false
		}
		first = first || o.snapshot
	}
	return found
}

// trusting returns an inventory in which some of the unreadable objects count as intact.
func (v *inventory) trusting(trusted func(*object) bool) *inventory {
	next := v.withDamage(nil)
	maps.DeleteFunc(next.damaged, func(_ string, d *damage) bool { return d.unreadable() && trusted(d.object) })
	return next
}

// Excluded names the objects that Ranges leaves out, because they are known to be unreadable or damaged.
func (c *Catalog) Excluded() error { return errors.Join(c.view.damages()...) }
