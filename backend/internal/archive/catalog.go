package archive

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"holdfast/backend/internal/objectstore"
	"holdfast/backend/internal/repl"
)

// Catalog is the Timeline of one group in a backup, as it was when it was listed.
type Catalog struct {
	store objectstore.Store
	group string

	mu        sync.Mutex
	inventory inventory
	cached    *view // nil after a change of inventory
}

// Open returns a Timeline for each group in a store, the most recently written last.
func Open(ctx context.Context, store objectstore.Store) ([]Timeline, error) {
	groups, err := listGroups(ctx, store, "")
	if err != nil {
		return nil, err
	}
	var catalogs []*Catalog
	for _, group := range slices.Sorted(maps.Keys(groups)) {
		c, err := newCatalog(ctx, store, group, groups[group])
		if err != nil {
			return nil, err
		}
		catalogs = append(catalogs, c)
	}
	slices.SortStableFunc(catalogs, func(a, b *Catalog) int {
		return compareWritten(a.inventory.lastWritten(), b.inventory.lastWritten(), a.inventory.now)
	})
	timelines := make([]Timeline, len(catalogs))
	for i, c := range catalogs {
		timelines[i] = c
	}
	return timelines, nil
}

func (v *inventory) lastWritten() *object { return lastOf(v.objects[v.terms[0].ID]) }

// Load lists the objects of one group, and reads one segment of each term. A group without objects is no error.
func Load(ctx context.Context, store objectstore.Store, group string) (*Catalog, error) {
	groups, err := listGroups(ctx, store, group)
	if err != nil {
		return nil, err
	}
	return newCatalog(ctx, store, group, groups[group])
}

func listGroups(ctx context.Context, store objectstore.Store, dir string) (map[string][]*object, error) {
	listed, err := store.List(ctx, dir)
	groups := map[string][]*object{}
	for _, l := range listed {
		if o, ok := parseObject(l); ok {
			groups[o.term.Group] = append(groups[o.term.Group], o)
		}
	}
	return groups, err
}

func newCatalog(ctx context.Context, store objectstore.Store, group string, objects []*object) (*Catalog, error) {
	v := inventory{objects: map[string][]*object{}, now: time.Now().Unix()}
	for _, o := range objects {
		if v.objects[o.term.ID] == nil {
			v.terms = append(v.terms, o.term)
		}
		v.objects[o.term.ID] = append(v.objects[o.term.ID], o)
	}
	if err := readHeaders(ctx, store, &v); err != nil {
		return nil, err
	}
	v.lineage = newLineage(v.links)
	v.sortTerms()
	return &Catalog{store: store, group: group, inventory: v}, nil
}

// headerAttempts is the number of damaged segments after which a term counts as one without a header.
const headerAttempts = 8

// readHeaders gives v the links of each term. Only a whole segment has a checksum, so it reads the smallest.
func readHeaders(ctx context.Context, store objectstore.Store, v *inventory) error {
	for terms, attempt := v.terms, 0; len(terms) > 0 && attempt < headerAttempts; attempt++ {
		var pieces []piece
		for _, t := range terms {
			if o := v.smallestSegment(t.ID); o != nil {
				pieces = append(pieces, whole(o))
			}
		}
		terms = nil
		for got := range fetch(ctx, store, pieces) {
			if d, ok := errors.AsType[*damage](got.err); ok {
				v.damaged, terms = append(v.damaged, d), append(terms, got.object.term)
			} else if got.err != nil {
				return got.err
			}
			v.links = append(v.links, linksOf(got.object.term.ID, got.ancestors())...)
		}
	}
	return nil
}

func (v *inventory) smallestSegment(id string) (best *object) {
	for _, o := range v.objects[id] {
		if !o.snapshot && (best == nil || o.to-o.from < best.to-best.from) && !v.isDamaged(o) {
			best = o
		}
	}
	return best
}

func (v *inventory) isDamaged(o *object) bool {
	return slices.ContainsFunc(v.damaged, func(d *damage) bool { return d.object == o })
}

// Group implements Timeline.
func (c *Catalog) Group() string { return c.group }

// Ranges implements Timeline.
func (c *Catalog) Ranges() []Range { return c.view().ranges() }

func (c *Catalog) view() *view {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cached == nil {
		c.cached = newView(c.inventory)
	}
	return c.cached
}

// exclude reports whether err is about a damaged object, and leaves that object out of later plans.
func (c *Catalog) exclude(err error) bool {
	d, ok := errors.AsType[*damage](err)
	if ok {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.inventory.damaged, c.cached = append(c.inventory.damaged, d), nil
	}
	return ok
}

// refuse returns the error for a target that cannot be restored. It adds the damaged objects, and what remains.
func (v *view) refuse(format string, args ...any) error {
	reason := fmt.Sprintf(format, args...)
	var faults []string
	for _, d := range v.damaged {
		faults = append(faults, d.Error())
	}
	if len(faults) > 0 {
		reason += "; " + abridge(faults, 3)
	}
	return fmt.Errorf("%s; %s", reason, v.restorable())
}

// Continuation says where a master's stream ends in the backup.
type Continuation struct {
	End      uint64    // the highest offset of the stream that can be restored
	Snapshot time.Time // of the newest snapshot that End builds on
	Object   string    // the name of that snapshot
	Time     time.Time // of the last write before End; without a segment, that of the snapshot
}

// Continuation returns how much the backup has of a master's stream, which has the history h and ends at
// offset. Segments that this master uploads from End on connect to it. ok is false if nothing of the stream
// can be restored.
func (c *Catalog) Continuation(h *repl.History, offset uint64) (_ Continuation, ok bool) {
	chain := c.knowing(h).stream(h.ID, offset).newest()
	if chain == nil {
		return Continuation{}, false
	}
	snapshot := lastOf(chain.snapshots)
	written := snapshot
	if len(chain.pieces) > 0 {
		written = lastOf(chain.pieces).object
	}
	return Continuation{End: chain.to, Snapshot: utc(snapshot.time), Object: snapshot.name, Time: utc(written.time)}, true
}

// knowing returns the inventory as it will be once a master with the history h has stored a segment.
func (c *Catalog) knowing(h *repl.History) *inventory {
	c.mu.Lock()
	defer c.mu.Unlock()
	v := c.inventory
	if h != nil {
		v.lineage = newLineage(slices.Concat(v.links, linksOf(h.ID, recentAncestors(h))))
	}
	return &v
}
