package store

import (
	"bytes"
	"encoding/binary"

	"holdfast/backend/internal/store/types"
)

// CompactStats counts the work of Compact.
type CompactStats struct {
	Moved, Kept         int64 // allocations moved (active_defrag_hits) and not moved (active_defrag_misses)
	KeysMoved, KeysKept int64 // keys of which at least one allocation was moved, and all other keys visited
}

// compaction holds the progress of one defragmentation pass over all databases. Between steps it keeps
// only indexes and key names, no pointers, so commands may change any data meanwhile. The pass skips
// deleted values and flushed databases, which Tidy frees.
type compaction struct {
	db                       int
	ttl                      types.Countdown
	buckets, hashes, repacks types.CompactCursor
	unfinished               []compactedKey // partly compacted collections, from the few hash buckets visited last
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

// SpareMemory returns the bytes of free pages that the allocator keeps for reuse instead of returning
// them to the operating system.
func (s *Store) SpareMemory() int64 { return s.heap.arena.Spare() }

// Trim returns about the given amount of SpareMemory to the operating system, and reports the bytes
// released.
func (s *Store) Trim(bytes int64) int64 { return int64(s.heap.arena.Trim(int(bytes))) }

// Compact defragments memory by moving keys and values out of sparsely used pages. One call processes
// about n elements. It reports whether it has finished a pass over all data; the next call then begins
// a new pass. Compact may run during a snapshot, but only between commands, because it invalidates all
// collection views and byte slices that the store has returned.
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

// step continues compacting db and reports whether the database is finished.
func (p *compaction) step(c *types.Compactor, db *DB) (done bool) {
	ks := db.ks
	entry := func(from, e types.Ref) {
		moved := from != e
		if moved {
			ks.hashes.Move(ks.nextFieldExpiry(e), from, e)
		}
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
		c.Move(&ks.ttl.pieces[i].ref)
		return 1
	}
	return p.resume(c, db) && c.Dict(ks.dict, &p.buckets, entry) && len(p.unfinished) == 0 &&
		c.Each(&p.ttl, len(ks.ttl.pieces), piece) && c.ExpiryIndex(ks.hashes, &p.hashes) &&
		c.Dict(ks.repacks.keys, &p.repacks, func(_, _ types.Ref) {})
}

// resume continues compacting the collections that earlier steps left unfinished, and reports whether
// all are finished.
func (p *compaction) resume(c *types.Compactor, db *DB) (done bool) {
	for ; len(p.unfinished) > 0; p.unfinished = p.unfinished[1:] {
		k := &p.unfinished[0]
		if e := db.ks.dict.Peek(k.name); e != 0 && !k.step(c, db, e) {
			return false
		}
	}
	return true
}

// step continues compacting the value of entry e and reports whether the value is finished.
func (k *compactedKey) step(c *types.Compactor, db *DB, e types.Ref) (done bool) {
	ks, stats := db.ks, &db.s.Stats.Compact
	if ks.typeOf(e) != String {
		if db.s.walk == nil { // do not move the collection's Go object while a snapshot may point to it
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

// relocate defragments heap.large, the table that holds the Go objects of large collections. If the
// object of entry e is in a partly used page of that table, relocate moves it to the page that is
// being filled.
func (ks *keyspace) relocate(e types.Ref) {
	t, b := &ks.h.large, ks.dict.Value(e)
	if i := binary.LittleEndian.Uint32(b); ks.dict.Meta(e)&metaLarge != 0 && t.sparse(i) {
		binary.LittleEndian.PutUint32(b, t.keep(types.Relocate(*t.at(i))))
		t.drop(i)
	}
}
