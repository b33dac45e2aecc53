package rdb

import (
	"errors"
	"slices"

	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

// A valid snapshot or DUMP payload may contain a value with a corrupt listpack, if the value was
// already corrupt in the memory of the server that wrote it. Unless sanitize-dump-payload is on, Redis
// loads such a value, and then crashes or returns garbage when a command uses it. A Holdfast node
// keeps the original bytes under a separate type, store.Damaged. That way a value received through
// MIGRATE is not lost, and one value does not prevent a whole snapshot from loading. No command reads
// the value, and snapshots and dumps write the same bytes out again.

// maxDamaged is the size in bytes of the largest corrupt value that the loader preserves as raw bytes;
// a larger corrupt value is an error. Corruption shows only during decoding, so the loader records up
// to this many raw bytes of each value that it might have to preserve.
const maxDamaged = 64 << 20

// mayBeDamaged reports whether a corrupt value of this RDB type is preserved instead of rejected. That
// applies to the listpack-based types that exist in the RDB version that Holdfast writes, since the
// bytes are written out again unchanged.
func mayBeDamaged(kind byte) bool {
	switch kind {
	case typeHashPack, typeZSetPack, typeQuicklist2, typeStream, typeStream2:
		return true
	}
	return false
}

// tape records the raw bytes of a value while it is read, in case it turns out to be damaged.
type tape struct {
	earlier [][]byte // completed chunks of about 1 MiB each; a single buffer would be copied as it grows
	last    []byte   // the chunk being filled
	size    int
	full    bool // the value is longer than maxDamaged or memory is short, so nothing is kept
	take    func(bytes int64) error
}

func (t *tape) record(b ...byte) {
	if t.size += len(b); t.full || t.size > maxDamaged {
		t.discard()
		return
	}
	if len(t.last)+len(b) > step {
		size := max(len(b), step)
		if t.take != nil && t.take(int64(size)) != nil {
			t.discard()
			return
		}
		t.earlier, t.last = append(t.earlier, t.last), make([]byte, 0, size)
	}
	t.last = append(t.last, b...)
}

func (t *tape) discard() { *t = tape{full: true, take: t.take} }

func (t *tape) bytes() []byte { return slices.Concat(append(t.earlier, t.last)...) }

// rewind discards the recorded bytes. It keeps the last buffer for reuse, unless that is large.
func (t *tape) rewind() {
	if cap(t.last) > step {
		t.last = nil
	}
	*t = tape{last: t.last[:0], take: t.take}
}

// item reads a value of the given RDB type. Unless the loader is strict, a value with a corrupt
// listpack may be returned as raw bytes of type store.Damaged.
func (l *loader) item(kind byte) (it item, err error) {
	if kind == typeString {
		it.kind = store.String
		it.bytes, err = l.text()
		return it, err
	}
	if l.strict || !mayBeDamaged(kind) {
		it.kind, it.root, err = l.collection(kind)
		return it, err
	}
	l.cassette.take = l.watch.Take
	l.cassette.record(kind)
	defer l.cassette.rewind()
	l.tape, l.damaged = &l.cassette, false
	it.kind, it.root, err = l.collection(kind)
	l.tape = nil
	if err == nil && l.damaged {
		it.drop(l.into)
		if l.cassette.full {
			return item{}, l.failf("the value is damaged and too large to preserve")
		}
		it = item{kind: store.Damaged, root: l.into.Space().NewDamaged(l.cassette.bytes())}
	}
	return it, err
}

// damage handles the result err of validating a listpack. If the listpack is corrupt but the value's
// raw bytes can be preserved, it marks the value as damaged and returns nil. Any other error fails the
// load.
func (l *loader) damage(listpack []byte, err error) error {
	switch {
	case err == nil:
		return nil
	case l.tape != nil && !l.tape.full && errors.Is(err, types.ErrCorrupt) && types.FramedListpack(listpack):
		l.damaged = true
		return nil
	}
	return l.failf("%v", err)
}
