package store

import "holdfast/backend/internal/types"

// Sink receives one key of a snapshot. Its arguments are valid only during the call, and it must
// not use the store. An error aborts the walk.
type Sink func(db int, key []byte, v Value, expire int64) error

// Walk passes the whole store, as it was when StartWalk was called, to a sink, while commands
// change it. Each entry goes to the sink once: when the walk reaches it, or before its first
// change, whichever comes first.
//
// One bit of each entry says whether the walk still has to visit it. The store compares the bit
// with its phase, which StartWalk flips: then all existing entries count as unvisited, and new
// entries get the new phase and count as visited. So a walk has to reach every entry before the
// next walk can start, even if nobody wants its result any more.
//
// The walk follows the cursor of Dict.Scan, which stays valid while a table is rehashed. If
// FLUSHALL or SWAPDB takes a table from its database, the walk still visits it, under the number
// that the database had at the beginning.
type Walk struct {
	s      *Store
	sink   Sink // nil after Abort
	err    error
	left   []*keyspace // keyspaces still to be walked; the first one has begun
	cursor uint64
	cost   int // bytes visited in this step
	warm   int // number of buckets after cursor that are prefetched

	freezer Freezer // has no reader unless FreezeLarge was called

	// space is that of the values that the sink gets. The sink runs within commands, which may hold an
	// integer element in the scratch memory of the store's own Space (LMOVE).
	space types.Space
}

// sweepCost is the least cost of an entry in a step.
const sweepCost = 64

// StartWalk begins a walk. err is ErrWalking if another one is not finished, or if Tidy has not
// finished an aborted one.
func (s *Store) StartWalk(sink Sink) (*Walk, error) {
	if s.walk != nil {
		return nil, ErrWalking
	}
	w := &Walk{s: s, sink: sink}
	for _, db := range s.dbs {
		if db.Len() > 0 {
			db.ks.walkDB = db.index
			w.left = append(w.left, db.ks)
		}
	}
	if len(w.left) > 0 {
		s.walk = w
		s.phase ^= metaPhase
	}
	return w, nil
}

// Walking reports whether StartWalk would return ErrWalking.
func (s *Store) Walking() bool { return s.walk != nil }

// Step continues the walk for about n bytes of data and reports whether the walk is over. err is
// the error of the sink, or nil. A step never divides a single value; see FreezeLarge.
func (w *Walk) Step(n int) (done bool, err error) {
	w.cost = 0
	for w.aborted() && w.freezer.Len() > 0 && w.cost < n {
		w.freezer.ReleaseFirst(largeElements)
		w.cost += largeElements * sweepCost
	}
	for len(w.left) > 0 && w.freezer.Len() == 0 && w.cost < n {
		ks := w.left[0]
		if w.warm--; w.warm < 0 {
			w.warm = ks.dict.Warm(w.cursor) - 1
		}
		w.cursor = ks.dict.Scan(w.cursor, func(e types.Ref) {
			if (ks.dict.Meta(e)^w.s.phase)&metaPhase != 0 {
				w.visit(ks, e)
			}
		})
		w.cost += sweepCost / 8 // an empty bucket takes time too
		if w.cursor == 0 {
			w.left, w.warm = w.left[1:], 0
		}
	}
	if len(w.left) > 0 || w.freezer.Len() > 0 {
		return w.err != nil, w.err
	}
	if w.s.walk == w {
		w.s.walk = nil
	}
	return true, w.err
}

// Abort stops calling the sink. Tidy then finishes the walk for the store. Step returns err from
// now on.
func (w *Walk) Abort(err error) { w.sink, w.err = nil, err }

func (w *Walk) aborted() bool { return w.sink == nil }

// visit passes an unvisited entry to the sink, or freezes it.
func (w *Walk) visit(ks *keyspace, e types.Ref) {
	ks.dict.SetMeta(e, ks.dict.Meta(e)^metaPhase)
	w.cost += sweepCost
	if w.sink == nil {
		return
	}
	v := ks.value(e)
	w.space.Arena, v.space = ks.h.arena, &w.space
	if w.freezer.reader != nil && v.large() {
		w.freezer.add(ks, e, &v)
		return
	}
	w.cost += v.Len() * v.unitCost()
	if err := w.sink(ks.walkDB, ks.dict.Key(e), v, ks.expireOf(e)); err != nil {
		w.Abort(err)
	}
}
