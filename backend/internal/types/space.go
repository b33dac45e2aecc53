package types

import "unsafe"

// Limits are the sizes up to which collections have compact encodings; they are directives of the
// same names. A collection that has become too large keeps its new encoding when it shrinks, except
// for lists, as in Redis.
type Limits struct {
	HashMaxListpackEntries int
	HashMaxListpackValue   int // bytes, of fields and of values
	SetMaxIntsetEntries    int
	SetMaxListpackEntries  int
	SetMaxListpackValue    int // bytes
	ZSetMaxListpackEntries int
	ZSetMaxListpackValue   int // bytes
	ListMaxListpackSize    int // elements in a node; -1 to -5: 4, 8, 16, 32, 64 KiB
	StreamNodeMaxBytes     int // 0: no limit
	StreamNodeMaxEntries   int // 0: no limit
}

// DefaultLimits returns Redis 7.2's defaults.
func DefaultLimits() Limits {
	return Limits{
		HashMaxListpackEntries: 128,
		HashMaxListpackValue:   64,
		SetMaxIntsetEntries:    512,
		SetMaxListpackEntries:  128,
		SetMaxListpackValue:    64,
		ZSetMaxListpackEntries: 128,
		ZSetMaxListpackValue:   64,
		ListMaxListpackSize:    -2,
		StreamNodeMaxBytes:     4096,
		StreamNodeMaxEntries:   100,
	}
}

// Space is shared by the collections of one store.
//
// A compact collection is one block of the arena. A large one is a Go object whose elements lie in
// the arena. A stream consists of many blocks that can be reached from its head. In each case the
// keyspace stores a Root, and Hash, Set, ZSet, List and Stream are views of a Root. The caller
// opens a view and uses it. If the collection may have changed, it stores the new Root, because the
// block may have moved and the encoding may have changed.
//
// Everything runs under the owner's lock. A byte slice that a view returns or passes on is valid
// until the next call that reads an element or changes anything. Such a slice may be an argument of
// a change, even of the same collection, unless the method says otherwise.
//
// If the arena is out of space, a change panics with ErrNoSpace. Normally maxmemory refuses
// commands before that; if it does not, the process ends, as Redis does.
type Space struct {
	Arena  *Arena
	Limits Limits

	digits [2][MaxIntLen]byte // integers that are read as strings
	moving []byte             // copy of an element that moves within a collection
	packed packed             // an entry of a stream, encoded for its node
	staged Ref                // see Stage
}

// NewSpace returns a space with Redis's default limits.
func NewSpace(a *Arena) *Space {
	return &Space{Arena: a, Limits: DefaultLimits()}
}

// Encoding is the encoding of a value, with the names of OBJECT ENCODING.
type Encoding uint8

// The encodings. The first three are those of strings.
const (
	EncodingRaw Encoding = iota
	EncodingInt
	EncodingEmbstr
	EncodingListpack
	EncodingIntset
	EncodingHashtable
	EncodingSkiplist
	EncodingQuicklist
	EncodingStream
	EncodingDamaged // the value is damaged and cannot be read
)

var encodingNames = [...]string{"raw", "int", "embstr", "listpack", "intset", "hashtable", "skiplist", "quicklist", "stream", "damaged"}

// String returns the name that OBJECT ENCODING replies.
func (e Encoding) String() string { return encodingNames[e] }

// Root is a collection in the form in which the keyspace stores it.
type Root struct {
	Encoding Encoding
	Ref      Ref   // the block of a compact collection, the head of a stream
	Large    Large // a large one; nil for all others
}

// Large is the Go object of a large collection: *Dict, *ZIndex or *Quicklist. For a stream, Pieces
// makes one.
type Large interface {
	// Len returns the number of elements.
	Len() int
	// ClearStep frees about n elements and reports whether all are free. After the first call no
	// other method may be called.
	ClearStep(n int) bool
}

// Pieces returns an object that frees a collection in steps, nil if the collection is one block.
func (sp *Space) Pieces(r Root) Large {
	if r.Encoding == EncodingStream {
		return streamRemains{sp.OpenStream(r)}
	}
	return r.Large
}

// Free frees the whole collection, which takes time for every element. A collection with Pieces can
// be freed in steps instead.
func (sp *Space) Free(r Root) {
	pieces := sp.Pieces(r)
	if pieces == nil {
		sp.Arena.Free(r.Ref)
		return
	}
	for !pieces.ClearStep(1 << 20) {
	}
}

// block returns the whole memory of a block.
func (sp *Space) block(r Ref) []byte { return sp.Arena.Bytes(r, sp.Arena.Cap(r)) }

// listpack returns the listpack in a block, with the block's capacity.
func (sp *Space) listpack(r Ref) Listpack { return listpackIn(sp.block(r)) }

// alloc is Arena.Alloc, but panics if there is no space.
func (sp *Space) alloc(n int) Ref {
	r := sp.Arena.Alloc(n)
	if r == 0 {
		panic(ErrNoSpace)
	}
	return r
}

// store puts b into a new block, unless it is the block of Stage.
func (sp *Space) store(b []byte) Ref {
	if r := sp.staged; r != 0 && within(b, sp.block(r)) {
		sp.staged = 0
		return r
	}
	r := sp.alloc(len(b))
	copy(sp.Arena.Bytes(r, len(b)), b)
	return r
}

// newListpack puts an empty listpack into a new block with room for n bytes.
func (sp *Space) newListpack(n int) Ref {
	r := sp.alloc(max(n, lpEmptySize))
	InitListpack(sp.block(r))
	return r
}

// resize moves block *r, whose first used bytes count, to a block for n bytes, if it is too small
// or much too large.
func (sp *Space) resize(r *Ref, used, n int) []byte {
	moved := sp.Arena.Realloc(*r, used, n)
	if moved == 0 {
		panic(ErrNoSpace)
	}
	*r = moved
	return sp.block(moved)
}

// splice replaces old bytes at p of the listpack in block *r by e, and adapts the size of the
// block. delta is the change of the number of elements. All changes of compact collections, except
// for intsets, use it.
func (sp *Space) splice(r *Ref, p, old int, e *element, delta int) Listpack {
	lp := sp.listpack(*r)
	size := e.size()
	if within(e.str, lp) {
		e = &element{e.head, e.headLen, sp.detach(e.str, lp)}
	}
	if need := len(lp) - old + size; need > cap(lp) {
		lp = listpackIn(sp.resize(r, len(lp), need))
	}
	lp = lp.splice(p, old, e, delta)
	if size < old {
		lp = listpackIn(sp.resize(r, len(lp), len(lp)))
	}
	return lp
}

// detach returns b, or a copy of it if b lies in a container that is about to change. The copy is
// valid until the next one.
func (sp *Space) detach(b, container []byte) []byte {
	if !within(b, container) {
		return b
	}
	const keep = 64 << 10 // release the memory of a long element
	if cap(sp.moving) > keep {
		sp.moving = nil
	}
	sp.moving = append(sp.moving[:0], b...)
	return sp.moving
}

// within reports whether b lies in the memory of a container.
func within(b, container []byte) bool {
	p := uintptr(unsafe.Pointer(unsafe.SliceData(b)))
	c := uintptr(unsafe.Pointer(unsafe.SliceData(container)))
	return len(b) > 0 && p >= c && p < c+uintptr(cap(container))
}

// number returns n as a string in scratch slot 0 or 1.
func (sp *Space) number(slot int, n int64) []byte {
	return AppendInt(sp.digits[slot][:0], n)
}

// text returns the element of a listpack at p as a string; an integer goes through
// scratch slot 0 or 1.
func (sp *Space) text(slot int, lp Listpack, p int) []byte {
	return lp.At(p).Bytes(&sp.digits[slot])
}
