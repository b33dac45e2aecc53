package store

import (
	"math"

	"holdfast/backend/internal/store/types"
)

// Flush empties the database. The memory of a large database is freed later, by Store.Tidy.
func (db *DB) Flush() {
	if db.Len() > 0 {
		db.s.flush(db)
	}
	db.s.flushed(db.index)
}

// FlushAll empties all databases. Their memory goes back to the system in one piece; Tidy does that
// later if the amount is large.
func (s *Store) FlushAll() {
	s.flush(s.dbs...)
	s.flushed(-1)
}

func (s *Store) flushed(db int) {
	if f := s.Hooks.Flushed; f != nil {
		f(db)
	}
}

// flush replaces the contents of dbs with empty keyspaces. If no other database has keys, the store
// also switches to a new heap (its memory region), so that the old heap can be freed as a whole
// instead of key by key.
func (s *Store) flush(dbs ...*DB) {
	emptied, keys := 0, 0
	for _, db := range s.dbs {
		keys += db.Len()
	}
	for _, db := range dbs {
		emptied += db.Len()
	}
	if emptied == 0 {
		return
	}
	if s.walk == nil && len(s.retired) > maxRetired {
		s.closeRetired()
	}
	old := s.heap
	if emptied == keys {
		// If address space for a new heap cannot be reserved, the store keeps using the old heap.
		if h, err := newHeap(old.space.Limits, s.order.key); err == nil {
			s.heap, old.keys = h, keys
			h.arena.SetTableLimit(old.arena.TableLimit())
			s.retired = append(s.retired, old)
			dbs = s.dbs
		}
	}
	for _, db := range dbs {
		if s.heap == old {
			db.ks.keys = db.Len()
			old.detached = append(old.detached, db.ks)
		}
		db.ks = newKeyspace(s.heap)
	}
	s.Reclaim(flushNow)
}

// flushNow is the number of elements that FLUSHDB or FLUSHALL frees before it replies, so that a small
// data set is freed at once. Store.Tidy frees the rest later. A flush that empties the whole store
// frees memory in bulk instead, up to 8 MiB (flushNow * retiredBytes) before it replies.
const flushNow = 4096

// maxRetired limits how many old heaps (memory regions of the store that a flush has replaced) may
// wait for Store.Tidy to free them. Each reserves 64 GiB of address space. Above the limit, the next
// flush frees them all, unless a snapshot is running.
const maxRetired = 16

// SwapDB exchanges the content of two databases.
func (s *Store) SwapDB(a, b int) {
	if a == b {
		return
	}
	s.dbs[a].ks, s.dbs[b].ks = s.dbs[b].ks, s.dbs[a].ks
	if f := s.Hooks.Swapped; f != nil {
		f(a)
		f(b)
	}
}

// Tidy does deferred cleanup, about n elements per call: it frees deleted values and flushed
// databases, repacks collections, and cleans up after aborted snapshots. It returns true if work is left. The node calls
// Tidy from a timer, and may also call it right after a FLUSHALL.
func (s *Store) Tidy(n int) (more bool) {
	if s.walk != nil && s.walk.aborted() {
		s.walk.Step(n * sweepCost)
	}
	for _, db := range s.dbs {
		db.ks.ttl.shrink(0)
	}
	more = s.Reclaim(n)
	more = s.repack(n) || more
	return more || s.walk != nil && s.walk.aborted()
}

// Rehash moves n buckets of every table that is growing or shrinking. more is true if one of them
// is not finished.
func (s *Store) Rehash(n int) (more bool) {
	for _, db := range s.dbs {
		more = db.ks.dict.Rehash(n) || more
	}
	return more
}

// Reclaim frees about n elements of deleted values and flushed databases, and reports whether more are
// left. Unlike Tidy, it does not clean up after aborted snapshots.
func (s *Store) Reclaim(n int) (more bool) {
	if s.walk == nil {
		s.closeStep(n * retiredBytes)
		s.Stats.LazyFreed += s.heap.clearDetached(n)
	}
	s.Stats.LazyFreed += s.heap.clearGarbage(n)
	return s.heap.arena.FreeStep(n*retiredBytes) || len(s.heap.garbage) > 0 || s.HoldsFlushed() && s.walk == nil
}

// HoldsFlushed reports whether flushed databases wait to be freed. None is freed during a Walk.
func (s *Store) HoldsFlushed() bool { return len(s.heap.detached)+len(s.retired) > 0 }

// retiredBytes converts a work budget from elements to bytes. Releasing this many bytes of a flushed
// heap takes as long as freeing one element, about 0.1 µs.
const retiredBytes = 2 << 10

// Purge returns memory that is kept for reuse to the system, for MEMORY PURGE. It returns the number of
// bytes released.
func (s *Store) Purge() int { return s.heap.arena.Trim(math.MaxInt) }

func (s *Store) closeStep(bytes int) {
	if last := len(s.retired) - 1; last >= 0 && s.retired[last].arena.CloseStep(bytes) {
		s.Stats.LazyFreed += int64(s.retired[last].keys)
		s.retired[last] = nil
		s.retired = s.retired[:last]
	}
}

func (s *Store) closeRetired() {
	for _, h := range s.retired {
		s.Stats.LazyFreed += int64(h.keys)
		h.close()
	}
	s.retired = s.retired[:0]
}

func (h *heap) clearGarbage(n int) (freed int64) {
	for ; n > 0 && len(h.garbage) > 0; n-- {
		last := len(h.garbage) - 1
		size := h.garbage[last].Len()
		if h.garbage[last].ClearStep(n) {
			h.garbage[last] = nil
			h.garbage = h.garbage[:last]
			freed++
		}
		n -= size
	}
	return freed
}

func (h *heap) clearDetached(n int) (freed int64) {
	for len(h.detached) > 0 && n > 0 {
		last := len(h.detached) - 1
		keys := h.detached[last].keys
		if !h.detached[last].clearStep(&n) {
			return freed
		}
		freed += int64(keys)
		h.detached[last] = nil
		h.detached = h.detached[:last]
	}
	return freed
}

// clearStep frees about *n elements of a flushed keyspace, and reports whether the keyspace is now
// completely freed. It frees the values of all entries first, and then the entries.
func (ks *keyspace) clearStep(n *int) (done bool) {
	for !ks.emptied {
		ks.cursor = ks.dict.Scan(ks.cursor, func(e types.Ref) {
			ks.discardValue(e)
			*n--
		})
		*n--
		ks.emptied = ks.cursor == 0
		if *n <= 0 {
			return false
		}
	}
	if !ks.repacks.keys.ClearStep(*n) || !ks.dict.ClearStep(*n) {
		*n = 0
		return false
	}
	ks.ttl.clear()
	return true
}
