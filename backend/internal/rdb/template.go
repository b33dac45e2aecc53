package rdb

import (
	"bytes"

	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

// Redis 8.10 lets hashes share their field names in a template. The loader makes ordinary hashes of them. A snapshot
// defines its templates before the keys, whereas a DUMP payload carries its own.
//
//	opTemplate           ID, count, names
//	typeTemplateRef      ID, values
//	typeTemplatePackRef  a listpack of the ID and the values
//	typeTemplate         names, values
//	typeTemplatePack     names, then a listpack of an unused ID and the values
//
// In the last two, the names begin with one of these tags.
const (
	namesPacked  = 0 // a listpack follows
	namesCounted = 1 // a count follows, and that many strings
)

// template holds the field names of a hash, in the order of its values.
type template [][]byte

// nameOverhead is the memory that a name takes in a template besides its bytes.
const nameOverhead = 24

// defineTemplate reads an opTemplate record.
func (l *loader) defineTemplate() error {
	id, err := l.number()
	if err != nil {
		return err
	}
	if _, defined := l.templates[id]; defined {
		return l.failf("hash template %d is defined twice", id)
	}
	l.templates[id], err = l.countedNames()
	return err
}

func (l *loader) countedNames() (names template, err error) {
	err = l.skipElements(func() error {
		name, err := l.text()
		if err != nil {
			return err
		}
		names = append(names, bytes.Clone(name))
		return l.take(nameOverhead)
	})
	return names, err
}

// ownTemplate reads the names with which a typeTemplate or typeTemplatePack begins.
func (l *loader) ownTemplate() (names template, err error) {
	switch tag, err := l.number(); {
	case err != nil:
		return nil, err
	case tag == namesCounted:
		return l.countedNames()
	case tag != namesPacked:
		return nil, l.failf("unknown format %d of the names in a hash template", tag)
	}
	lp, err := l.templateListpack()
	if err != nil {
		return nil, err
	}
	var digits [types.MaxIntLen]byte
	for p := lp.First(); p >= 0 && err == nil; p = lp.Next(p) {
		names = append(names, bytes.Clone(lp.At(p).Bytes(&digits)))
		err = l.take(nameOverhead)
	}
	return names, err
}

func (l *loader) templateListpack() (types.Listpack, error) {
	b, err := l.text()
	b = l.widen(b)
	if err == nil && (!types.ValidListpack(b, 1) || types.Listpack(b).Len() == 0) {
		err = l.failf("a listpack of a hash with a template is corrupt")
	}
	return b, err
}

// templateHash reads a typeTemplate or typeTemplateRef.
func (l *loader) templateHash(kind byte) (_ store.Type, _ types.Root, err error) {
	var names template
	if kind == typeTemplate {
		names, err = l.ownTemplate()
	} else {
		var id uint64
		id, err = l.number()
		names = l.templates[id]
	}
	if err != nil {
		return store.None, types.Root{}, err
	}
	return l.fillTemplate(names, l.text)
}

// packedTemplateHash reads a typeTemplatePack or typeTemplatePackRef.
func (l *loader) packedTemplateHash(kind byte) (_ store.Type, _ types.Root, err error) {
	var names template
	if kind == typeTemplatePack {
		if names, err = l.ownTemplate(); err != nil {
			return store.None, types.Root{}, err
		}
	}
	lp, err := l.templateListpack()
	if err != nil {
		return store.None, types.Root{}, err
	}
	p := lp.First()
	id := lp.At(p)
	if kind == typeTemplatePackRef {
		names = l.templates[uint64(id.Int)]
	}
	if id.Str != nil || lp.Len() != 1+len(names) {
		return store.None, types.Root{}, l.failf("the values of a hash match no template")
	}
	var digits [types.MaxIntLen]byte
	return l.fillTemplate(names, func() ([]byte, error) {
		p = lp.Next(p)
		return lp.At(p).Bytes(&digits), nil
	})
}

// fillTemplate builds a hash with the given names, and calls nextValue for each.
func (l *loader) fillTemplate(names template, nextValue func() ([]byte, error)) (store.Type, types.Root, error) {
	if len(names) == 0 {
		return store.None, types.Root{}, l.failf("the template of a hash is undefined or empty")
	}
	return l.hashOf(len(names), func(h *types.Hash) error {
		name := names[h.Len()]
		if err := l.take(int64(len(name))); err != nil { // every hash gets its own copy
			return err
		}
		value, err := nextValue()
		if err == nil {
			h.Set(name, value)
		}
		return err
	})
}
