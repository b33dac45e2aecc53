package types

import (
	"bytes"
	"sort"
	"unsafe"
)

// nameTable is a sorted array of references to named objects: the groups of a stream or the consumers
// of a group. They are few and looked up often, and a sorted array is the most compact structure for
// that.
//
// Each object is one allocation that starts with the name's length (uint32) and ends with the name.
type nameTable struct {
	list Ref // arena address of an array that holds the addresses of the n objects, sorted by name
	n    uint32
}

// names is a handle for operations on a nameTable. It is valid until the stream or consumer group that
// embeds the table is freed or moved.
type names struct {
	a *Arena
	*nameTable
	head int // size in bytes of each object's header, which precedes its name
}

func (t names) refs() []Ref { return unsafe.Slice((*Ref)(t.a.ptr(t.list)), t.n) }

func (t names) name(r Ref) []byte {
	p := t.a.ptr(r)
	return unsafe.Slice((*byte)(unsafe.Add(p, t.head)), *(*uint32)(p))
}

// find returns the index of the object with the given name, or the index at which it would be
// inserted.
func (t names) find(name []byte) (i int, ok bool) {
	if t.n == 0 {
		return 0, false
	}
	refs := t.refs()
	i = sort.Search(len(refs), func(i int) bool { return bytes.Compare(t.name(refs[i]), name) >= 0 })
	return i, i < len(refs) && bytes.Equal(t.name(refs[i]), name)
}

// add allocates an object with the given name, inserts it into the table at index i, and returns its
// address. The object's header is zero except for the name's length.
func (t names) add(i int, name []byte) Ref {
	r := t.a.AllocZero(t.head + len(name))
	n := int(t.n)
	if list := t.a.Realloc(t.list, n*4, (n+1)*4); r != 0 && list != 0 {
		t.list = list
	} else {
		panic(ErrNoSpace)
	}
	t.n++
	refs := t.refs()
	copy(refs[i+1:], refs[i:n])
	refs[i] = r
	*(*uint32)(t.a.ptr(r)) = uint32(len(name))
	copy(t.name(r), name)
	return r
}

// remove frees the object at index i and removes it from the table.
func (t names) remove(i int) {
	refs := t.refs()
	t.a.Free(refs[i])
	copy(refs[i:], refs[i+1:])
	if t.n--; t.n == 0 {
		t.a.Free(t.list)
		t.list = 0
		return
	}
	t.list = t.a.Realloc(t.list, int(t.n)*4, int(t.n)*4)
}

// sum adds up size for all objects. It extrapolates from the given number of evenly spaced ones.
func (t names) sum(samples int, size func(r Ref) int) (total int) {
	n := int(t.n)
	samples = min(samples, n)
	for i := range samples {
		total += size(t.refs()[i*n/samples])
	}
	return int(float64(n) / float64(max(samples, 1)) * float64(total))
}

// memory returns the size in bytes of the table and of the objects in it, which it samples as sum does.
func (t names) memory(samples int) int {
	if t.n == 0 {
		return 0
	}
	return t.a.Cap(t.list) + t.sum(samples, t.a.Cap)
}
