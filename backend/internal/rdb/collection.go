package rdb

import (
	"math"
	"strconv"

	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

// collection reads a value that is not a string and builds it in the store's memory. The returned type
// is store.None if the value has no elements.
func (l *loader) collection(kind byte) (store.Type, types.Root, error) {
	if l.fromValkey() && kind >= typeValkeyHashTTL {
		return l.valkeyCollection(kind)
	}
	switch kind {
	case typeList:
		return l.list()
	case typeQuicklist2:
		return l.quicklist()
	case typeSet:
		return l.set()
	case typeIntset:
		return l.packedSet(types.EncodingIntset)
	case typeSetPack:
		return l.packedSet(types.EncodingListpack)
	case typeZSet:
		return l.zset(l.textScore)
	case typeZSet2:
		return l.zset(l.binaryScore)
	case typeZSetPack:
		return l.packedZSet()
	case typeHash:
		return l.hash(l.hashField)
	case typeHashPack:
		return l.packedHash()
	case typeHashTTL, typeHashPackTTL, typeHashTTLRC, typeHashPackTTLRC:
		return l.expiringHash(kind)
	case typeTemplate, typeTemplateRef:
		return l.templateHash(kind)
	case typeTemplatePack, typeTemplatePackRef:
		return l.packedTemplateHash(kind)
	case typeStream, typeStream2, typeStream3, typeStream4, typeStream5:
		return l.stream(kind)
	}
	return l.oldCollection(kind)
}

// valkeyCollection reads a value of a type that Valkey does not share with Redis.
func (l *loader) valkeyCollection(kind byte) (store.Type, types.Root, error) {
	if kind == typeValkeyHashTTL {
		return l.hash(l.valkeyField)
	}
	return store.None, types.Root{}, l.unsupportedType(kind)
}

func (l *loader) list() (store.Type, types.Root, error) {
	n, err := l.count()
	list := l.into.Space().NewList()
	for i := 0; i < n && err == nil; i++ {
		var value []byte
		if value, err = l.text(); err == nil {
			list.Push(types.Tail, value)
		}
	}
	return ended(store.List, &list, err)
}

func (l *loader) quicklist() (store.Type, types.Root, error) {
	nodes, err := l.count()
	list := l.into.Space().NewList()
	for i := 0; i < nodes && err == nil; i++ {
		err = l.listNode(&list)
	}
	if err == nil && list.Len() > 0 {
		list.Settle()
	}
	return ended(store.List, &list, err)
}

func (l *loader) listNode(list *types.List) error {
	form, err := l.count()
	if err != nil {
		return err
	}
	defer l.into.Space().Unstage()
	b, err := l.textAt(l.into.Space().Stage)
	switch {
	case err != nil:
		return err
	case form == nodePlain && len(b) == 0:
		return l.failf("a plain list node is empty")
	case form == nodePlain:
		list.Push(types.Tail, b)
		return nil
	case form == nodePacked:
		return l.damage(b, list.LoadNode(l.widen(b)))
	}
	return l.failf("unknown list node type %d", form)
}

func (l *loader) set() (store.Type, types.Root, error) {
	n, err := l.count()
	if err != nil || n == 0 {
		return store.None, types.Root{}, err
	}
	first, err := l.text()
	if err != nil {
		return store.None, types.Root{}, err
	}
	set := l.into.Space().NewSet(first, min(n, step))
	set.Add(first)
	for i := 1; i < n && err == nil; i++ {
		var member []byte
		if member, err = l.text(); err == nil && !set.Add(member) {
			err = l.failf("%v", errTwice)
		}
	}
	return ended(store.Set, &set, err)
}

func (l *loader) packedSet(enc types.Encoding) (store.Type, types.Root, error) {
	b, err := l.text()
	if err != nil {
		return store.None, types.Root{}, err
	}
	if enc == types.EncodingListpack {
		b = l.widen(b)
	}
	set, err := l.into.Space().LoadSet(enc, b)
	if err != nil {
		return store.None, types.Root{}, l.damage(b, err)
	}
	return ended(store.Set, &set, nil)
}

func (l *loader) zset(score func() (float64, error)) (store.Type, types.Root, error) {
	n, err := l.count()
	if err != nil {
		return store.None, types.Root{}, err
	}
	z := l.into.Space().NewZSet(min(n, step), 0)
	var member []byte
	for i := 0; i < n && err == nil; i++ {
		var b []byte
		if b, err = l.text(); err != nil {
			break
		}
		member = append(member[:0], b...)
		var s float64
		if s, err = score(); err == nil {
			if _, existed := z.Put(member, s); existed {
				err = l.failf("%v", errTwice)
			}
		}
	}
	return ended(store.ZSet, &z, err)
}

func (l *loader) binaryScore() (float64, error) {
	v, err := l.uint64()
	s := math.Float64frombits(v)
	if err == nil && math.IsNaN(s) {
		err = l.failf("%v", errScore)
	}
	return s, err
}

// textScore reads a score in the form of versions before 8: a length in one byte, and then the
// text. Three special lengths stand for nan, +inf and -inf.
func (l *loader) textScore() (float64, error) {
	n, err := l.byte()
	if err != nil {
		return 0, err
	}
	switch n {
	case 253:
		return 0, l.failf("%v", errScore)
	case 254:
		return math.Inf(1), nil
	case 255:
		return math.Inf(-1), nil
	}
	b, err := l.full(int(n))
	if err != nil {
		return 0, err
	}
	s, err := strconv.ParseFloat(string(b), 64)
	if err != nil || math.IsNaN(s) {
		return 0, l.failf("%q is not a score", b)
	}
	return s, nil
}

func (l *loader) packedZSet() (store.Type, types.Root, error) {
	b, err := l.text()
	if err != nil {
		return store.None, types.Root{}, err
	}
	z, err := l.into.Space().LoadZSet(l.widen(b))
	if err != nil {
		return store.None, types.Root{}, l.damage(b, err)
	}
	return ended(store.ZSet, &z, nil)
}

// hash reads a count, and then calls readField that many times.
func (l *loader) hash(readField func(*types.Hash) error) (store.Type, types.Root, error) {
	n, err := l.count()
	if err != nil {
		return store.None, types.Root{}, err
	}
	return l.hashOf(n, readField)
}

// hashOf builds a hash by n calls of readField, each of which must add a field.
func (l *loader) hashOf(n int, readField func(*types.Hash) error) (store.Type, types.Root, error) {
	var err error
	h := l.into.Space().NewHash()
	h.Expect(min(n, step))
	for i := 0; i < n && err == nil; i++ {
		if err = readField(&h); err == nil && h.Len() == i {
			err = l.failf("%v", errTwice)
		}
	}
	return ended(store.Hash, &h, err)
}

// hashField reads the name and the value of a field into the hash. It leaves the name in l.field.
func (l *loader) hashField(h *types.Hash) error {
	name, err := l.text()
	if err != nil {
		return err
	}
	l.field = append(l.field[:0], name...)
	value, err := l.textAt(func(size int) []byte { return h.Reserve(l.field, size) })
	if err == nil && len(value) <= step {
		h.Set(l.field, value)
	}
	return err
}

func (l *loader) packedHash() (store.Type, types.Root, error) {
	b, err := l.text()
	if err != nil {
		return store.None, types.Root{}, err
	}
	h, err := l.into.Space().LoadHash(l.widen(b))
	if err != nil {
		return store.None, types.Root{}, l.damage(b, err)
	}
	return ended(store.Hash, &h, nil)
}

// built is the interface shared by all collections that the loader builds.
type built interface {
	Len() int
	Root() types.Root
	Free()
}

// ended completes the loading of collection c and returns its type and the handle by which the store
// refers to it. If c is empty or err is not nil, it frees c and returns store.None.
func ended(t store.Type, c built, err error) (store.Type, types.Root, error) {
	if err != nil || c.Len() == 0 {
		c.Free()
		return store.None, types.Root{}, err
	}
	return t, c.Root(), nil
}
