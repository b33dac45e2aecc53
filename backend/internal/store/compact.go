package store

import (
	"bytes"
	"encoding/binary"

	"holdfast/backend/internal/types"
)

// CompactStats counts the work of Compact.
type CompactStats struct {
	Moved, Kept         int64 // blocks: active_defrag_hits and active_defrag_misses
	KeysMoved, KeysKept int64 // keys with and without a block that moved
}

// compaction is one pass of a types.Compactor over all databases. Between steps it keeps only
// numbers and names, so commands may change anything meanwhile. It leaves out deleted values and
// flushed databases, which Tidy frees.
type compaction struct {
	db           int
	buckets, ttl types.Countdown
	unfinished   []compactedKey // collections that need more than one step; those of a few buckets
}

type compactedKey struct {
	name  []byte
	at    types.CompactCursor
	moved bool
}

// FragmentedMemory returns how many bytes a pass of Compact would free.
func (s *Store) FragmentedMemory() int64 {
	return s.heap.arena.Fragmented() + s.heap.large.fragmented()
}

// SpareMemory returns how many bytes of free pages are kept for reuse.
func (s *Store) SpareMemory() int64 { return s.heap.arena.Spare() }

// Trim returns about so many bytes of SpareMemory to the system, and reports how many they were.
func (s *Store) Trim(bytes int64) int64 { return int64(s.heap.arena.Trim(int(bytes))) }

// Compact moves keys and values out of sparse pages, for about n elements. It reports whether it has
// finished a pass over all data; the next call then begins another one. It may run during a Walk,
// but only between commands: it invalidates all views and byte slices.
func (s *Store) Compact(n int) (done bool) {
	c, p := types.NewCompactor(s.heap.arena, n), &s.heap.compaction
	for p.db < len(s.dbs) && p.step(c, s.dbs[p.db]) {
		*p = compaction{db: p.db + 1}
	}
	s.Stats.Compact.Moved += c.Moved
	s.Stats.Compact.Kept += c.Kept
	if done = p.db == len(s.dbs); done {
		p.db = 0
	}
	return done
}

// step continues with a database and reports whether that is finished.
func (p *compaction) step(c *types.Compactor, db *DB) (done bool) {
	ks := db.ks
	entry := func(e types.Ref, moved bool) {
		if moved && ks.dict.Meta(e)&metaTTL != 0 {
			_, slot := ks.trailer(e)
			ks.ttl.set(slot, e)
		}
		if k := (compactedKey{moved: moved}); !k.step(c, db, e) {
			k.name = bytes.Clone(ks.dict.Key(e))
			p.unfinished = append(p.unfinished, k)
		}
	}
	piece := func(i int) int {
		c.Move(&ks.ttl.pieces[i])
		return 1
	}
	return p.resume(c, db) && c.Dict(ks.dict, &p.buckets, entry) && len(p.unfinished) == 0 &&
		c.Each(&p.ttl, len(ks.ttl.pieces), piece)
}

// resume continues with the unfinished collections and reports whether none is left.
func (p *compaction) resume(c *types.Compactor, db *DB) (done bool) {
	for ; len(p.unfinished) > 0; p.unfinished = p.unfinished[1:] {
		k := &p.unfinished[0]
		if e := db.ks.dict.Peek(k.name); e != 0 && !k.step(c, db, e) {
			return false
		}
	}
	return true
}

// step continues with the value of entry e and reports whether that is finished.
func (k *compactedKey) step(c *types.Compactor, db *DB, e types.Ref) (done bool) {
	ks, stats := db.ks, &db.s.Stats.Compact
	if ks.typeOf(e) != String {
		if db.s.walk == nil { // a snapshot may refer to the object
			ks.relocate(e)
		}
		root, before := ks.root(e), c.Moved
		done = c.Collection(ks.h.space, &root, &k.at)
		ks.setRoot(e, root)
		if k.moved = k.moved || c.Moved > before; !done {
			return false
		}
	}
	if k.moved {
		stats.KeysMoved++
	} else {
		stats.KeysKept++
	}
	return true
}

// relocate moves the Go object of the entry's collection, if it has one, out of a sparse page.
func (ks *keyspace) relocate(e types.Ref) {
	t, b := &ks.h.large, ks.dict.Value(e)
	if i := binary.LittleEndian.Uint32(b); ks.dict.Meta(e)&metaLarge != 0 && t.sparse(i) {
		binary.LittleEndian.PutUint32(b, t.keep(types.Relocate(*t.at(i))))
		t.drop(i)
	}
}
