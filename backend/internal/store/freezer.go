package store

import (
	"bytes"

	"holdfast/backend/internal/types"
)

// A value is large if it has more bytes or more elements than these. Smaller values take a fraction
// of a millisecond to encode.
const (
	largeBytes    = 128 << 10
	largeElements = 1024
)

const (
	// assistFactor is how many bytes of frozen values a command reads for each byte by which the
	// arena has grown, while too much is retained. So all are read before the arena has grown by a
	// small fraction of their size.
	assistFactor = 16
	// minAssist and maxAssist bound how many bytes are read at a time.
	minAssist = 32 << 10
	maxAssist = 16 << 20
)

// FrozenKey is a key with a large value, as it was when a walk began.
type FrozenKey struct {
	DB     int
	Key    []byte
	Value  types.Frozen
	Expire int64 // Unix ms, or NoExpire
}

// FrozenReader reads the keys of a Freezer.
type FrozenReader interface {
	// Pace is the types.Pace of all frozen values.
	Pace(bytes int)
	// Assist reads about so many bytes now, within a command, in order to free memory.
	Assist(bytes int)
}

// Freezer is the queue of the large values that a walk has visited and its reader has not read yet.
// The walk freezes them instead of passing them to its sink, so that they can be read in slices.
type Freezer struct {
	s         *Store
	reader    FrozenReader
	keys      []FrozenKey
	room      int64 // bytes that may be retained before commands assist the reader
	allocated int64 // size of the arena from which on growth counts
}

// FreezeLarge makes the walk freeze large values. It then waits in Step until reader has emptied
// the Freezer. When the frozen values retain more than room bytes, commands that take more memory
// assist the reader.
func (w *Walk) FreezeLarge(reader FrozenReader, room int) *Freezer {
	w.freezer = Freezer{s: w.s, reader: reader, room: int64(room)}
	return &w.freezer
}

// Len returns the number of keys in the queue.
func (f *Freezer) Len() int { return len(f.keys) }

// First returns the first key of the queue.
func (f *Freezer) First() FrozenKey { return f.keys[0] }

// ReleaseFirst releases about n blocks of the first key. When none is left, it removes the key from
// the queue and returns true.
func (f *Freezer) ReleaseFirst(n int) (done bool) {
	if !f.keys[0].Value.ReleaseStep(n) {
		return false
	}
	f.keys[0] = FrozenKey{}
	f.keys = f.keys[1:]
	return true
}

// add freezes the entry e, which has the large value v.
func (f *Freezer) add(ks *keyspace, e types.Ref, v *Value) {
	k := FrozenKey{DB: ks.walkDB, Key: bytes.Clone(ks.dict.Key(e)), Expire: ks.expireOf(e)}
	if v.Type == String {
		k.Value = ks.dict.FreezeString(e, len(v.Bytes))
	} else {
		k.Value = v.freeze(f.reader.Pace)
	}
	f.keys = append(f.keys, k)
	ks.h.arena.BeforeCopy(f.s.assist)
}

// assist is called before a change. It bounds the memory that frozen values retain, however slow
// the receiver of the snapshot is and however long a script or a transaction holds the engine.
func (s *Store) assist() {
	if s.walk != nil && s.walk.freezer.Len() > 0 && !s.walk.aborted() {
		s.walk.freezer.assist(s.heap.arena)
	}
}

// ReleaseRetained makes a snapshot read a part of its frozen values now, if they retain memory, and
// reports whether they did. Deleting a frozen value frees nothing before it is read.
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

// large reports whether the value is worth freezing. A compact encoding never is: it is one block,
// which each change of the value may move as well.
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

// rewrite is resize for a string of which the caller keeps only the first keep bytes, and may change
// those too. If the string is frozen, the key continues in a new entry.
func (ks *keyspace) rewrite(e types.Ref, n, keep int) types.Ref {
	if !ks.h.arena.Shared(e) {
		return ks.resize(e, n, n)
	}
	fresh := ks.insert(ks.dict.Key(e), n, ks.dict.Meta(e), ks.expireOf(e))
	if fresh != 0 {
		copy(ks.payload(fresh)[:keep], ks.payload(e))
		ks.removeEntry(e)
	}
	return fresh
}
