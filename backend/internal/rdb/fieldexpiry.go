package rdb

import (
	"encoding/binary"
	"errors"
	"math"

	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

// A hash with expiring fields has one of these layouts. Times are Unix milliseconds.
//
//	typeHashTTL        earliest time (8 bytes), count, then for each field: offset, name, value
//	typeHashPackTTL    earliest time (8 bytes), then a listpack of name, value, time (0: none)
//	typeHashTTLRC      count, then for each field: time (as a length; 0: none), name, value
//	typeHashPackTTLRC  the listpack of typeHashPackTTL alone
//	typeValkeyHashTTL  count, then for each field: name, value, time (8 bytes; -1: none)
//
// An offset is encoded as a length. It is 0 for a field that does not expire, and otherwise one more
// than the distance from the earliest time. The Writer uses only typeHashTTL. The loader keeps fields
// whose time has passed, because only a master may delete them.

var errFieldTime = errors.New("a hash field has an invalid expiry time")

// expiringHash writes the beginning of a typeHashTTL, and returns the function that writes each field.
func (w *Writer) expiringHash(fields int, earliest int64) func(field, value []byte, at int64) {
	w.buf = binary.LittleEndian.AppendUint64(w.buf, uint64(earliest))
	w.length(uint64(fields))
	return func(field, value []byte, at int64) {
		if at != 0 {
			at = at - earliest + 1
		}
		w.length(uint64(at))
		w.field(field, value)
	}
}

// expiringHash reads a hash in one of Redis's layouts.
func (l *loader) expiringHash(kind byte) (store.Type, types.Root, error) {
	earliest := uint64(1) // makes an offset equal to its time, as in typeHashTTLRC
	if kind == typeHashTTL || kind == typeHashPackTTL {
		var err error
		if earliest, err = l.uint64(); err != nil {
			return store.None, types.Root{}, err
		}
	}
	if kind == typeHashPackTTL || kind == typeHashPackTTLRC {
		return l.packedExpiringHash()
	}
	return l.hash(func(h *types.Hash) error {
		offset, err := l.number()
		if err != nil {
			return err
		}
		if err := l.hashField(h); err != nil || offset == 0 {
			return err
		}
		if earliest > math.MaxInt64 || offset > math.MaxInt64 {
			return l.failf("%v", errFieldTime)
		}
		return l.expireField(h, int64(earliest+offset-1))
	})
}

// valkeyField reads one field of a typeValkeyHashTTL.
func (l *loader) valkeyField(h *types.Hash) error {
	if err := l.hashField(h); err != nil {
		return err
	}
	at, err := l.uint64()
	if err != nil || int64(at) == -1 {
		return err
	}
	return l.expireField(h, int64(at))
}

// expireField sets the expiry time of the field that was read last.
func (l *loader) expireField(h *types.Hash, at int64) error {
	if at < 0 {
		return l.failf("%v", errFieldTime)
	}
	h.SetExpiry(l.field, max(at, 1)) // SetExpiry would take 0 for "never"
	return nil
}

func (l *loader) packedExpiringHash() (store.Type, types.Root, error) {
	b, err := l.text()
	if err != nil {
		return store.None, types.Root{}, err
	}
	if b = l.widen(b); !types.ValidListpack(b, 3) {
		return store.None, types.Root{}, l.failf("the listpack of a hash with expiring fields is corrupt")
	}
	h, lp := l.into.Space().NewHash(), types.Listpack(b)
	var fieldDigits, valueDigits [types.MaxIntLen]byte
	p := lp.First()
	next := func() types.Element { e := lp.At(p); p = lp.Next(p); return e }
	for p >= 0 && err == nil {
		switch field, value, at := next(), next(), next(); {
		case at.Str != nil || at.Int < 0:
			err = l.failf("%v", errFieldTime)
		case !h.SetWithExpiry(field.Bytes(&fieldDigits), value.Bytes(&valueDigits), at.Int):
			err = l.failf("%v", errTwice)
		}
	}
	return ended(store.Hash, &h, err)
}
