package rdb

import (
	"errors"
	"slices"

	"holdfast/backend/internal/store"
	"holdfast/backend/internal/types"
)

// A value that consists of listpacks may be damaged inside although everything around it is
// correct, because it was already damaged in the memory of the server that wrote it. Redis keeps
// such a value unless it sanitizes, and then crashes or reads nonsense when a command uses it. A
// node keeps it too, but as the original bytes and under a type of its own. So a value that another
// server has given away (MIGRATE) is not lost, and one value does not prevent the loading of a
// whole snapshot. No command reads the value, and snapshots and dumps contain the same bytes again.

// maxDamaged is the largest damaged value that is kept, in bytes; larger ones are refused. While
// the loader reads a value that may turn out to be damaged, it remembers so many of its bytes.
const maxDamaged = 64 << 20

// mayBeDamaged reports whether a damaged value of this form is kept: the form has listpacks, and a
// reader of the version that we write knows it.
func mayBeDamaged(kind byte) bool {
	switch kind {
	case typeHashPack, typeZSetPack, typeQuicklist2, typeStream, typeStream2:
		return true
	}
	return false
}

// tape remembers the bytes of a value while it is read.
type tape struct {
	earlier [][]byte // kind and body, in parts of about step bytes: one buffer would be copied as it grows
	last    []byte   // the part after those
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

// rewind empties the tape. It releases the memory of a large value.
func (t *tape) rewind() {
	if cap(t.last) > step {
		t.last = nil
	}
	*t = tape{last: t.last[:0], take: t.take}
}

// item reads a value.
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
			return item{}, l.failf("the value is damaged, and too large to be kept")
		}
		it = item{kind: store.Damaged, root: l.into.Space().NewDamaged(l.cassette.bytes())}
	}
	return it, err
}

// damage decides about err, which was found in a listpack of a value. It returns nil if the value
// can be kept unchanged.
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
