package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/internal/backup/objectstore"
	"holdfast/backend/internal/encryption"
	"holdfast/backend/internal/repl"
)

// inventory is all that planning knows about a group. It does not change: new knowledge makes a new inventory.
type inventory struct {
	terms   []Term               // the newest first
	objects map[string][]*object // by replication id, in the order of the offsets in their names
	keys    map[string]string    // by replication id, the public keys that the term encrypts for
	links   []link
	lineage lineage
	damaged map[string]*damage // by the object's name
	now     int64              // the time of the listing, by this machine's clock

	last    map[string]*object // by replication id, the object that reaches furthest
	began   map[string]int64   // by replication id; see SegmentWriter
	kin     disjointSets       // of the masters that one process has seen alive
	markers []Marker           // the oldest first

	writers, dismissed, original []string // see findWriters
	foreign                      []string // see seenBy
}

func newInventory(ctx context.Context, store objectstore.Store, listed []objectstore.Object) (*inventory, error) {
	v := &inventory{objects: map[string][]*object{}, keys: map[string]string{}, damaged: map[string]*damage{}, now: time.Now().Unix()}
	v.last, v.began, v.kin = map[string]*object{}, map[string]int64{}, disjointSets{}
	for _, l := range listed {
		if o, ok := parseObject(l); ok {
			v.objects[o.term.ID] = append(v.objects[o.term.ID], o)
		} else if m, ok := parseMarker(l.Name); ok {
			v.markers = append(v.markers, m)
			if m.kind == follows {
				v.links = append(v.links, link{m.id, m.other, m.fork})
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(v.objects)) {
		slices.SortStableFunc(v.objects[id], compareHighDigits)
		v.terms = append(v.terms, v.objects[id][0].term)
		v.last[id] = slices.MaxFunc(v.objects[id], func(a, b *object) int { return cmp.Compare(a.to, b.to) })
	}
	if err := v.readHeaders(ctx, store); err != nil {
		return nil, err
	}
	v.lineage = newLineage(v.links)
	v.sortTerms()
	if err := v.probe(ctx, store); err != nil {
		return nil, err
	}
	v.readSnapshotKeys(ctx, store)
	v.findWriters()
	return v, nil
}

// compareHighDigits completes the order of a listing. Names pad offsets to 16 digits, which 100 MB/s exceed in three years.
func compareHighDigits(a, b *object) int { return cmp.Compare(a.from/1e16, b.from/1e16) }

// readHeaders reads the links of each term from one of its segments. If that fails it tries several at once, because
// each failure may be slow.
func (v *inventory) readHeaders(ctx context.Context, store objectstore.Store) error {
	for _, attempts := range []int{1, 8} {
		var pieces []piece
		for _, t := range v.terms {
			if _, done := v.keys[t.ID]; done {
				continue
			}
			segments := slices.DeleteFunc(slices.Clone(v.objects[t.ID]), func(o *object) bool { return o.snapshot || v.isDamaged(o) })
			for run := range slices.Chunk(segments, len(segments)/attempts+1) { // far apart: unreadable ones come in runs
				pieces = append(pieces, whole(cheapestSegment(run)))
			}
		}
		for got := range fetch(ctx, store, pieces) {
			d, damaged := errors.AsType[*damage](got.err)
			switch {
			case got.err == nil, errors.Is(got.err, encryption.ErrKey):
				v.noteKeys(got.object.term.ID, got.recipients)
				began, seen, _ := strings.Cut(got.origin, " ")
				v.began[got.object.term.ID], _ = strconv.ParseInt(began, 10, 64) // 0.2.0 states none
				for id := range strings.FieldsSeq(seen) {
					v.kin.join(id, got.object.term.ID)
				}
				v.links = append(v.links, linksOf(got.object.term.ID, repl.ParseAncestors(got.former))...)
			case !damaged:
				return got.err
			case !d.deleted(): // the master may have pruned it
				v.damaged[d.object.name] = d
			}
		}
	}
	return nil
}

// cheapestSegment returns a small segment, because only a whole one has a checksum. It prefers the newest,
// which is pruned last.
func cheapestSegment(segments []*object) (best *object) {
	const small = 64 << 10
	for _, o := range segments {
		if best == nil || best.doubtful || o.length() <= max(best.length(), small) {
			best = o
		}
	}
	return best
}

func (v *inventory) isDamaged(o *object) bool { return v.damaged[o.name] != nil }

// damages returns the known damage, in the order of the names. The last unreadable object stands for all, since there
// may be thousands.
func (v *inventory) damages() (all []error) {
	var unreadable []error
	for _, name := range slices.Sorted(maps.Keys(v.damaged)) {
		if d := v.damaged[name]; d.unreadable() {
			unreadable = append(unreadable, d)
		} else {
			all = append(all, d)
		}
	}
	if len(unreadable) > 1 {
		return append(all, fmt.Errorf("%w (one of at least %d)", lastOf(unreadable), len(unreadable)))
	}
	return append(all, unreadable...)
}

// withDamage returns an inventory that also knows the given damage, as far as it has those objects.
func (v *inventory) withDamage(found map[string]*damage) *inventory {
	next := *v
	next.damaged = maps.Clone(v.damaged)
	for _, objects := range v.objects {
		for _, o := range objects {
			if d := found[o.name]; d != nil {
				next.damaged[o.name] = d
			}
		}
	}
	return &next
}

// withHistory returns the inventory as it will be once a master with the history h has stored a segment.
func (v *inventory) withHistory(h *repl.History) *inventory {
	next := *v
	next.lineage = newLineage(slices.Concat(v.links, linksOf(h.ID, recentAncestors(h))))
	return &next
}
