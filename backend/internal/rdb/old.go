package rdb

import (
	"errors"

	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

var (
	errTwice   = errors.New("duplicate element")
	errOldPack = errors.New("corrupt ziplist or zipmap")
	errScore   = errors.New("a score is not a number")
)

// oldCollection reads the encodings of Redis before 7.0 and converts them to current ones. It refuses
// types that cannot be read, and names them.
func (l *loader) oldCollection(kind byte) (store.Type, types.Root, error) {
	switch kind {
	case typeListZip:
		return l.zipList(1)
	case typeQuicklist:
		nodes, err := l.count()
		if err != nil {
			return store.None, types.Root{}, err
		}
		return l.zipList(nodes)
	case typeHashZip:
		return l.zipHash()
	case typeZSetZip:
		return l.zipZSet()
	case typeZipmap:
		return l.zipmapHash()
	}
	return store.None, types.Root{}, l.unsupportedType(kind)
}

// ErrFewDatabases is the cause when a snapshot has more databases than the store.
var ErrFewDatabases = errors.New("increase the databases directive")

// zipList reads a Redis list that is stored as a sequence of ziplists. The parameter is the number of
// ziplists.
func (l *loader) zipList(nodes int) (store.Type, types.Root, error) {
	list := l.into.Space().NewList()
	var err error
	for i := 0; i < nodes && err == nil; i++ {
		err = l.eachZip(func(element []byte) error {
			list.Push(types.Tail, element)
			return nil
		})
	}
	return ended(store.List, &list, err)
}

func (l *loader) zipHash() (store.Type, types.Root, error) {
	h := l.into.Space().NewHash()
	err := l.eachZipPair(func(field, value []byte) error {
		if !h.Set(field, value) {
			return errTwice
		}
		return nil
	})
	return ended(store.Hash, &h, err)
}

func (l *loader) zipZSet() (store.Type, types.Root, error) {
	z := l.into.Space().NewZSet(0, 0)
	err := l.eachZipPair(func(member, text []byte) error {
		score, ok := types.ParseFloat(text)
		if !ok {
			return errScore
		}
		if _, existed := z.Put(member, score); existed {
			return errTwice
		}
		return nil
	})
	return ended(store.ZSet, &z, err)
}

func (l *loader) zipmapHash() (store.Type, types.Root, error) {
	b, err := l.text()
	if err != nil {
		return store.None, types.Root{}, err
	}
	h := l.into.Space().NewHash()
	m, ok := openZipmap(b)
	for ok && m.more() {
		var field, value []byte
		if field, value, ok = m.next(); ok {
			ok = h.Set(field, value)
		}
	}
	if !ok || !m.complete() {
		err = l.failf("%v", errOldPack)
	}
	return ended(store.Hash, &h, err)
}

// eachZip reads a ziplist and visits its elements.
func (l *loader) eachZip(visit func(element []byte) error) error {
	b, err := l.text()
	if err != nil {
		return err
	}
	var digits [types.MaxIntLen]byte
	z, ok := openZiplist(b)
	for ok && z.more() {
		var element []byte
		if element, ok = z.next(digits[:]); !ok {
			break
		}
		if err := visit(element); err != nil {
			return l.failf("%v", err)
		}
	}
	if !ok || !z.complete() {
		return l.failf("%v", errOldPack)
	}
	return nil
}

// eachZipPair reads a ziplist whose elements form pairs.
func (l *loader) eachZipPair(visit func(a, b []byte) error) error {
	var first []byte
	half := false
	err := l.eachZip(func(element []byte) error {
		if half = !half; half {
			first = append(first[:0], element...) // copy it, because eachZip reuses the buffer in which it formats integers
			return nil
		}
		return visit(first, element)
	})
	if err == nil && half {
		err = l.failf("%v", errOldPack)
	}
	return err
}
