package archive

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"holdfast/backend/internal/backup/objectstore"
	"holdfast/backend/internal/repl"
)

// Catalog is the Timeline of one group in a backup, as it was when it was listed. It is not safe for
// concurrent use, and is in use until the reader from Read is closed.
type Catalog struct {
	store objectstore.Store
	group string
	view  *view
}

// Open returns a Catalog for each Branch of each group in a store, the most recently written group last.
func Open(ctx context.Context, store objectstore.Store) ([]StoredHistory, error) {
	groups, err := listGroups(ctx, store, "")
	if err != nil {
		return nil, err
	}
	var catalogs []*Catalog
	for _, group := range slices.Sorted(maps.Keys(groups)) {
		c, err := newCatalog(ctx, store, group, groups[group])
		if err == nil {
			c, err = c.confirm(ctx)
		}
		if err != nil {
			return nil, err
		} else if len(c.view.terms) > 0 {
			catalogs = append(catalogs, c)
		}
	}
	slices.SortStableFunc(catalogs, func(a, b *Catalog) int {
		return compareWritten(a.view.lastWritten(a.view.terms[0]), b.view.lastWritten(b.view.terms[0]), a.view.now)
	})
	var branches []StoredHistory
	for _, c := range catalogs {
		for _, id := range slices.Concat(c.view.dismissed, c.view.writers, c.view.original) {
			branches = append(branches, &Catalog{store, c.group, newView(c.view.seenBy(id))})
		}
	}
	return branches, nil
}

// Load lists the objects of one group, and reads one segment of each term. A group without objects is no error.
func Load(ctx context.Context, store objectstore.Store, group string) (*Catalog, error) {
	groups, err := listGroups(ctx, store, group)
	if err != nil {
		return nil, err
	}
	return newCatalog(ctx, store, group, groups[group])
}

func listGroups(ctx context.Context, store objectstore.Store, dir string) (map[string][]objectstore.Object, error) {
	listed, err := store.List(ctx, dir)
	groups := map[string][]objectstore.Object{}
	for _, l := range listed {
		group, _, _ := strings.Cut(l.Name, "/")
		groups[group] = append(groups[group], l)
	}
	return groups, err
}

func newCatalog(ctx context.Context, store objectstore.Store, group string, objects []objectstore.Object) (*Catalog, error) {
	v, err := newInventory(ctx, store, objects)
	if err != nil {
		return nil, err
	}
	return &Catalog{store, group, newView(v)}, nil
}

// confirm lists the group again if an object seems to be missing. A listing is not atomic, so it can show a
// hole while the master uploads or prunes.
func (c *Catalog) confirm(ctx context.Context) (*Catalog, error) {
	if len(c.view.missing()) == 0 || c.view.terms[0].ID == "" { // a group that cannot be listed has no ids
		return c, nil
	}
	return Load(ctx, c.store, c.group)
}

// Group implements Timeline.
func (c *Catalog) Group() string { return c.group }

// Ranges implements Timeline.
func (c *Catalog) Ranges() []Range { return c.view.ranges() }

// HasObject reports whether the listing had a snapshot or segment.
func (c *Catalog) HasObject(name string) bool {
	wanted, ok := parseObject(objectstore.Object{Name: name})
	return ok && slices.ContainsFunc(c.view.objects[wanted.term.ID], func(o *object) bool { return o.name == name })
}

// exclude leaves damaged objects out of later plans. If one of them was deleted, the master may have pruned it
// and many others. A new listing then replaces the old one, and only a hole in that is a fault.
func (c *Catalog) exclude(ctx context.Context, found ...*damage) {
	v, damaged := c.view.inventory, maps.Clone(c.view.damaged)
	for _, d := range found {
		damaged[d.object.name] = d
	}
	if slices.ContainsFunc(found, (*damage).deleted) {
		fresh, err := Load(ctx, c.store, c.group)
		if err == nil {
			fresh, err = fresh.confirm(ctx)
		}
		if id := v.terms[0].ID; err == nil && (v.foreign == nil || fresh.view.last[id] != nil) { // otherwise the objects count as lost
			v = fresh.view.seenBy(id)
		}
	}
	c.view = newView(v.withDamage(damaged))
}

// refuse returns the error for a target that cannot be restored. It adds the damaged objects, and what remains.
func (v *view) refuse(format string, args ...any) error {
	reason := fmt.Sprintf(format, args...)
	var faults []string
	for _, d := range v.damages() {
		faults = append(faults, d.Error())
	}
	if len(faults) > 0 {
		reason += "; " + abridge(faults, 3)
	}
	return fmt.Errorf("%s; %s", reason, v.restorable())
}

// Continuation says where a master's stream ends in the backup.
type Continuation struct {
	End        uint64    // the highest offset of the stream that can be restored
	Snapshot   time.Time // of the newest snapshot that End builds on
	Object     string    // the name of that snapshot
	Recipients []string  // of that snapshot and the segments after it, without repeats; see encryption.Label
}

// Continuation returns how much the backup has of a master's stream, which has the history h and ends at
// offset. Segments that this master uploads from End on connect to it. ok is false if nothing of the stream
// can be restored.
func (c *Catalog) Continuation(h *repl.History, offset uint64) (_ Continuation, ok bool) {
	// If no header can be read, the store may refuse all reads, which is no gap. The master's first segment will tell.
	v := c.view.trusting(func(o *object) bool { return len(c.view.keys) == 0 && !o.doubtful })
	chain := v.withHistory(h).stream(h.ID, offset).newest()
	if chain == nil {
		return Continuation{}, false
	}
	snapshot := lastOf(chain.snapshots)
	keys := []string{c.view.keys[snapshot.term.ID]}
	for _, p := range chain.between(snapshot.to, chain.to) {
		keys = append(keys, c.view.keys[p.object.term.ID])
	}
	return Continuation{End: chain.to, Snapshot: utc(snapshot.time), Object: snapshot.name, Recipients: slices.Compact(keys)}, true
}
