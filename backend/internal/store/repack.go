package store

import (
	"bytes"
	"encoding/binary"

	"holdfast/backend/internal/store/types"
)

// repackDelay is how long a collection waits for its repack, in ms. It limits the work that a busy key
// can cause, and lets a client see the encoding that Redis would report right after a change.
const repackDelay = 1000

// repackQueue lists the keys of a database whose collections have become larger or slower than new
// ones with the same elements. Their entries have the flag metaRepack. Store.Tidy repacks them, so that
// it does not matter whether a command ever touches them again.
type repackQueue struct {
	keys   *types.Dict // the value is the time at which the key was listed
	passAt int64       // when the last pass over keys began
	cursor uint64      // position of that pass; 0 once it has ended
	due    [][]byte    // keys that the pass has found, and that are not finished yet
}

// repacker is a collection that can be repacked; see types.Set.Repack.
type repacker interface {
	Repack(n *int) (done bool)
	Root() types.Root
}

// needsRepack reports whether the key of entry e should be listed. Lists stay packed as they change.
func (ks *keyspace) needsRepack(e types.Ref) bool {
	switch sp := ks.h.space; ks.typeOf(e) {
	case Hash:
		h := sp.OpenHash(ks.root(e))
		return h.NeedsRepack()
	case Set:
		s := sp.OpenSet(ks.root(e))
		return s.NeedsRepack()
	case ZSet:
		z := sp.OpenZSet(ks.root(e))
		return z.NeedsRepack()
	case Stream:
		s := sp.OpenStream(ks.root(e))
		return s.NeedsRepack()
	}
	return false
}

// repacker returns nil if values of v's type are never repacked.
func (v *Value) repacker() repacker {
	switch v.Type {
	case Hash:
		return new(v.Hash())
	case Set:
		return new(v.Set())
	case ZSet:
		return new(v.ZSet())
	case Stream:
		return new(v.Stream())
	}
	return nil
}

// scheduleRepack lists the key of entry e if its value needs a repack.
func (db *DB) scheduleRepack(e types.Ref) {
	ks := db.ks
	if ks.dict.Meta(e)&metaRepack != 0 || !ks.needsRepack(e) {
		return
	}
	var now [8]byte
	binary.LittleEndian.PutUint64(now[:], uint64(db.s.now))
	if listed, _ := ks.repacks.keys.Put(ks.dict.Key(e), now[:]); listed != 0 {
		ks.setMeta(e, 0, metaRepack)
	}
}

// cancelRepack takes the key of entry e off the list.
func (ks *keyspace) cancelRepack(e types.Ref) {
	if ks.dict.Meta(e)&metaRepack != 0 {
		ks.repacks.keys.Delete(ks.dict.Key(e))
		ks.setMeta(e, metaRepack, 0)
	}
}

// RepackStreams says whether streams may be repacked, which is not the case at first. They must keep their nodes
// while the store may replay commands of Redis: Redis replicates a trim with ACKED verbatim, and the result depends
// on where the nodes end (see types.Stream.PlanTrim).
func (s *Store) RepackStreams(allowed bool) { s.repacksStreams = allowed }

// repack does about n elements of repacking, and reports whether more are due. It waits for a running
// snapshot, which may be reading the collections. The databases take turns, so that a busy one does not
// delay the others.
func (s *Store) repack(n int) (more bool) {
	if s.walk != nil {
		return false
	}
	for range s.dbs {
		s.repackTurn = (s.repackTurn + 1) % len(s.dbs)
		if !s.dbs[s.repackTurn].repackStep(&n) {
			return true
		}
	}
	return false
}

// repackStep continues the pass over the listed keys, or begins one if it is time. It subtracts its work
// from *n, and reports whether the pass has ended.
func (db *DB) repackStep(n *int) (done bool) {
	q, now := &db.ks.repacks, db.s.now
	for ; *n > 0; *n-- {
		switch last := len(q.due) - 1; {
		case last >= 0:
			if db.repackKey(q.due[last], n) {
				q.due = q.due[:last]
			}
		case q.cursor != 0:
			q.search(now)
		case q.keys.Len() > 0 && waited(q.passAt, now):
			q.passAt = now
			q.search(now)
		default:
			q.due = nil
			return true
		}
	}
	return false
}

// waited reports whether repackDelay has passed since the given time, or the clock was set back.
func waited(since, now int64) bool { return now-since >= repackDelay || now < since }

// search advances the pass by one bucket.
func (q *repackQueue) search(now int64) {
	q.cursor = q.keys.Scan(q.cursor, func(e types.Ref) {
		if waited(int64(binary.LittleEndian.Uint64(q.keys.Value(e))), now) {
			q.due = append(q.due, bytes.Clone(q.keys.Key(e)))
		}
	})
}

// repackKey continues to repack the value of key, and reports whether it has finished.
func (db *DB) repackKey(key []byte, n *int) (done bool) {
	ks := db.ks
	e := ks.dict.Peek(key)
	if e == 0 {
		return true
	}
	v := ks.value(e)
	if v.Type == Stream && !db.s.repacksStreams {
		return true // the key stays listed
	}
	if r := v.repacker(); r != nil {
		if !r.Repack(n) {
			return false
		}
		ks.setRoot(e, r.Root())
	}
	ks.cancelRepack(e)
	if v.Type == Stream { // entries may have been deleted behind the repack
		db.scheduleRepack(e)
	}
	return true
}
