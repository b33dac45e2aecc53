package store

import "holdfast/backend/internal/store/types"

// Sink is the callback that receives each key of a snapshot. Its arguments are valid only during the
// call, and it must not use the store. Returning an error aborts the snapshot.
type Sink func(db int, key []byte, v Value, expire int64) error

// Walk is an iteration over the whole store as it was when StartWalk was called, while commands
// continue to change it. Each entry is passed to the Sink once: when the iteration reaches it, or just
// before its first change, whichever comes first.
//
// Each entry has a phase bit, and counts as visited if that bit equals Store.phase. StartWalk flips
// Store.phase, which makes all existing entries unvisited; new entries are created as visited. Even an
// aborted Walk must therefore update the bit of every entry before the next Walk can start.
//
// The walk follows the cursor of Dict.Scan, which stays valid while a table is rehashed. If
// FLUSHALL or SWAPDB takes a table from its database, the walk still visits it, under the number
// that the database had at the beginning.
type Walk struct {
	s      *Store
	sink   Sink // callback that receives each key; nil after Abort
	err    error
	left   []*keyspace // databases not finished yet; cursor is the position in the first of them
	cursor uint64
	cost   int // bytes visited in this step
	lag    int // number of keys added since the beginning, less the entries passed
	warm   int // number of buckets after cursor that are prefetched

	freezer Freezer // queue of large values; unused unless FreezeLarge was called

	// space has its own scratch buffer, in which the snapshot formats integer elements as text. The
	// store's scratch buffer cannot be used: a key may be saved in the middle of a command such as
	// LMOVE, which still has an element in that buffer.
	space types.Space
}

// sweepCost is the minimum number of bytes that visiting an entry counts toward the budget of
// Walk.Step.
const sweepCost = 64

// StartWalk begins a point-in-time iteration that passes every key to sink. It returns ErrWalking if
// another iteration is running, or was aborted and has not been cleaned up by Tidy yet.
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

// Walking reports whether a snapshot iteration is running, or was aborted and is not cleaned up yet.
// StartWalk fails in both cases.
func (s *Store) Walking() bool { return s.walk != nil }

// Step visits about n bytes of data and reports whether the iteration is over. err is the error that
// aborted the iteration, or nil. A value is always passed to the sink whole, however large, unless
// FreezeLarge was called.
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
			w.lag--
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

// Behind reports whether more keys have been added than Step has passed. The walk has to pass new keys too, so the
// caller must then call Step more often. A walk that keeps up ends by the time its database has about tripled. While it
// waits for a large value, it passes no keys, and the same holds for the new elements of a hash, set or sorted set.
func (w *Walk) Behind() bool {
	if w.freezer.Len() == 0 {
		return w.lag > 0
	}
	table, ok := w.freezer.First().Value.(interface{ Behind() bool })
	return ok && table.Behind()
}

// Abort cancels the iteration: the sink is no longer called, and Step returns err. Store.Tidy later
// marks the remaining entries as visited, so that another Walk can start.
func (w *Walk) Abort(err error) { w.sink, w.err = nil, err }

func (w *Walk) aborted() bool { return w.sink == nil }

// visit marks entry e as visited by the snapshot and passes it to the w.sink callback. If FreezeLarge
// was called, a large value is instead queued as a copy-on-write view, to be encoded incrementally.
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
