package store

import (
	"bytes"

	"holdfast/backend/internal/store/types"
)

// A snapshot encodes a value incrementally if it exceeds largeBytes or largeElements. Smaller values
// take only a fraction of a millisecond to encode.
const (
	largeBytes    = 128 << 10
	largeElements = 1024
)

const (
	// assistFactor makes commands help a snapshot that keeps too much old data in memory. For each
	// byte by which a command grows the store, the command must encode this many bytes of the
	// snapshot's large values. Those values are thus all encoded before the store has grown by more
	// than a small fraction of their size.
	assistFactor = 16
	// minAssist and maxAssist bound how many bytes of a snapshot a command encodes at a time.
	minAssist = 32 << 10
	maxAssist = 16 << 20
)

// FrozenKey is a key with a large value, as it was when a snapshot began.
type FrozenKey struct {
	DB     int
	Key    []byte
	Value  types.Frozen
	Expire int64      // Unix ms, or NoExpire
	Pace   types.Pace // lets an encoder without output pause within a string or a long element
}

// FrozenReader is the snapshot encoder that consumes the large keys queued in a Freezer.
type FrozenReader interface {
	// Pace is called while a queued value is being read, with the number of bytes read since the last
	// call. The reader may pause in it to let commands run.
	Pace(bytes int)
	// Assist reads about the given number of bytes of the queued values immediately, during a command,
	// to free memory that only the snapshot still needs.
	Assist(bytes int)
}

// Freezer is the queue of large values that a snapshot has reached but not encoded yet. Each value is
// "frozen" when it is queued: the snapshot takes a copy-on-write view of it. The view can then be
// encoded piece by piece while commands change the key.
type Freezer struct {
	s         *Store
	reader    FrozenReader
	keys      []FrozenKey
	room      int64 // bytes of old data that the snapshot may keep in memory; above this, commands must help to encode the snapshot
	allocated int64 // bytes allocated in the store when Freezer.assist last ran to the end; growth is measured from here
}

// FreezeLarge makes the snapshot iteration w queue copy-on-write views of large values in the returned
// Freezer, instead of passing the values to its Sink callback. w.Step visits no further keys until
// reader has emptied the queue. While the views keep more than "room" bytes of old data in memory,
// commands that allocate memory call reader.Assist to help with the encoding.
func (w *Walk) FreezeLarge(reader FrozenReader, room int) *Freezer {
	w.freezer = Freezer{s: w.s, reader: reader, room: int64(room)}
	return &w.freezer
}

// Len returns the number of keys in the queue.
func (f *Freezer) Len() int { return len(f.keys) }

// First returns the first key of the queue.
func (f *Freezer) First() FrozenKey { return f.keys[0] }

// ReleaseFirst releases about n of the allocations that the first queued value still holds. Once all
// are released, it removes the key from the queue and returns true.
func (f *Freezer) ReleaseFirst(n int) (done bool) {
	if !f.keys[0].Value.ReleaseStep(n) {
		return false
	}
	f.keys[0] = FrozenKey{}
	f.keys = f.keys[1:]
	return true
}

// add queues a copy-on-write view of v, the large value of entry e.
func (f *Freezer) add(ks *keyspace, e types.Ref, v *Value) {
	k := FrozenKey{DB: ks.walkDB, Key: bytes.Clone(ks.dict.Key(e)), Expire: ks.expireOf(e), Pace: f.reader.Pace}
	if v.Type == String {
		k.Value = ks.dict.FreezeString(e, len(v.Bytes))
	} else {
		k.Value = v.freeze(k.Pace)
	}
	f.keys = append(f.keys, k)
	ks.h.arena.BeforeCopy(f.s.assist)
}

// assist is called before data is changed. If a snapshot keeps too much old data alive, assist makes
// the current command encode some of it. This bounds that memory even if the snapshot's receiver is
// slow, or a script or transaction holds the engine lock for a long time.
func (s *Store) assist() {
	if s.walk != nil && s.walk.freezer.Len() > 0 && !s.walk.aborted() {
		s.walk.freezer.assist(s.heap.arena)
	}
}

// ReleaseRetained advances the running snapshot by about 1 MiB if the snapshot is keeping old data of
// large values in memory, and reports whether that was the case. Deleting such a value frees no memory
// until the snapshot has read it.
func (s *Store) ReleaseRetained() bool {
	if s.heap.arena.Retained() == 0 || s.walk == nil || s.walk.freezer.Len() == 0 {
		return false
	}
	const step = 1 << 20
	if s.walk.aborted() {
		s.walk.Step(step)
	} else {
		s.walk.freezer.reader.Assist(step)
	}
	return true
}

func (f *Freezer) assist(a *types.Arena) {
	owed := assistFactor * (a.Allocated() - f.allocated)
	if a.Retained() > f.room && owed > 0 {
		if owed < minAssist {
			return
		}
		f.reader.Assist(int(min(owed, maxAssist)))
	}
	f.allocated = a.Allocated()
}

// large reports whether a snapshot should encode v incrementally, from a copy-on-write view. That
// never pays off for a listpack or intset, which is a single allocation that any write may have to
// copy anyway.
func (v *Value) large() bool {
	if v.Type == String {
		return len(v.Bytes) > largeBytes
	}
	pieces := v.space.Pieces(v.Root)
	return pieces != nil && (pieces.Len() > largeElements || v.memory(0) > largeBytes)
}

func (v *Value) freeze(pace types.Pace) types.Frozen {
	switch v.Type {
	case Hash:
		h := v.Hash()
		return h.Freeze(pace)
	case List:
		l := v.List()
		return l.Freeze(pace)
	case Set:
		s := v.Set()
		return s.Freeze(pace)
	case Stream:
		s := v.Stream()
		return s.Freeze(pace)
	}
	z := v.ZSet()
	return z.Freeze(pace)
}

// rewrite resizes the string in entry e to n bytes so that the caller can overwrite it. Only the bytes
// [0:keep] are preserved. If a snapshot or an unsent reply still refers to the string, the key moves
// to a new entry. rewrite returns the key's entry, or 0 if the store is out of memory.
func (ks *keyspace) rewrite(e types.Ref, n, keep int) types.Ref {
	if ks.h.arena.Shared(e) || ks.h.arena.Pinned(e) {
		return ks.reinsert(e, n, keep)
	}
	return ks.resizeKeeping(e, n, n, keep)
}

// reinsert moves the key of e to a new entry with a string of n bytes, and copies the bytes [0:keep]
// of the old string. The old string is not modified, because a snapshot or an unsent reply may still
// refer to it.
func (ks *keyspace) reinsert(e types.Ref, n, keep int) types.Ref {
	fresh := ks.insert(ks.dict.Key(e), n, ks.dict.Meta(e), ks.expireOf(e))
	if fresh != 0 {
		copy(ks.payload(fresh)[:keep], ks.payload(e))
		ks.removeEntry(e)
	}
	return fresh
}
