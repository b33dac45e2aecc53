package types

import "unsafe"

// Limits are the sizes up to which collections use compact encodings. Each field holds the
// configuration directive of the same name. A list returns to its compact encoding as it shrinks,
// and the other types when they are repacked (see repack.go).
type Limits struct {
	HashMaxListpackEntries int
	HashMaxListpackValue   int // maximum length of a field or a value, in bytes
	SetMaxIntsetEntries    int
	SetMaxListpackEntries  int
	SetMaxListpackValue    int // maximum length of a member, in bytes
	ZSetMaxListpackEntries int
	ZSetMaxListpackValue   int // maximum length of a member, in bytes
	ListMaxListpackSize    int // maximum elements per node; -1 to -5 mean 4, 8, 16, 32 or 64 KiB per node
	StreamNodeMaxBytes     int // maximum bytes in one listpack of a stream; 0 means no limit
	StreamNodeMaxEntries   int // maximum entries in one listpack of a stream; 0 means no limit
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

// Space holds the arena, limits and scratch buffers shared by the collections of one store.
//
// A compact collection is one block of the arena. A large collection is a Go object whose elements are
// in the arena. A stream consists of a header block and the blocks reachable from it. In each case the
// keyspace stores a Root, the collection's encoding and location. Callers open a Root as a view (Hash,
// Set, ZSet, List or Stream) to access the collection. After a change they must store the view's new
// Root, because the location and the encoding may have changed.
//
// The caller must hold the lock that guards the store. A byte slice that a collection method returns,
// or passes to a callback, is valid until the next call that reads an element or changes anything. It
// may still be passed to a method that changes a collection, even the same collection, unless that
// method says otherwise.
//
// If the arena is out of space, a change panics with ErrNoSpace. Normally maxmemory refuses
// commands before that; if it does not, the process ends, as Redis does.
type Space struct {
	Arena  *Arena
	Limits Limits

	digits [2][MaxIntLen]byte // scratch for formatting integer elements
	moving []byte             // copy of an element that moves within a collection
	packed packed             // reused buffer in which a new stream entry or a repacked collection is encoded
	staged Ref                // block that Stage has allocated for a listpack being loaded, or 0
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
	EncodingDamaged    // the value is damaged and cannot be read
	EncodingListpackEx // a compact hash whose fields may have expiries
)

var encodingNames = [...]string{"raw", "int", "embstr", "listpack", "intset", "hashtable", "skiplist", "quicklist", "stream", "damaged", "listpackex"}

// String returns the name that OBJECT ENCODING returns.
func (e Encoding) String() string { return encodingNames[e] }

// Root identifies a collection by its encoding and location. The keyspace stores it as the key's
// value.
type Root struct {
	Encoding Encoding
	Ref      Ref   // location of a listpack or intset, or of a stream's header
	Large    Large // the Go object that holds a large collection; nil for other encodings
}

// Large is the Go object of a large collection: a *Dict, *ZIndex or *Quicklist. A stream has no Go
// object, so Space.Pieces wraps it in an adapter.
type Large interface {
	// Len returns the number of elements.
	Len() int
	// ClearStep frees about n elements and reports whether all are free. After the first call no
	// other method may be called.
	ClearStep(n int) bool
}

// Pieces returns an object whose ClearStep method frees collection r incrementally. It returns nil if
// the collection is a single allocation, such as a listpack or an intset.
func (sp *Space) Pieces(r Root) Large {
	if r.Encoding == EncodingStream {
		return streamRemains{sp.OpenStream(r)}
	}
	return r.Large
}

// Free frees a whole collection at once, in time proportional to its size. To free a large collection
// in steps, use Pieces instead.
func (sp *Space) Free(r Root) {
	pieces := sp.Pieces(r)
	if pieces == nil {
		sp.Arena.Free(r.Ref)
		return
	}
	for !pieces.ClearStep(1 << 20) {
	}
}

// block returns all bytes of the arena allocation r, including its unused capacity.
func (sp *Space) block(r Ref) []byte { return sp.Arena.Bytes(r, sp.Arena.Cap(r)) }

// listpack returns the listpack stored in the arena allocation r. The slice has the capacity of the
// whole allocation.
func (sp *Space) listpack(r Ref) Listpack { return listpackIn(sp.block(r)) }

// alloc is Arena.Alloc, but panics if there is no space.
func (sp *Space) alloc(n int) Ref {
	r := sp.Arena.Alloc(n)
	if r == 0 {
		panic(ErrNoSpace)
	}
	return r
}

// store copies b into a new allocation in the arena and returns its address. If b is the buffer that
// Space.Stage returned, it is already in the arena, so store takes it over without copying.
func (sp *Space) store(b []byte) Ref {
	if r := sp.staged; r != 0 && within(b, sp.block(r)) {
		sp.staged = 0
		return r
	}
	r := sp.alloc(len(b))
	copy(sp.Arena.Bytes(r, len(b)), b)
	return r
}

// newListpack allocates at least n bytes in the arena, writes an empty listpack there, and returns its
// address.
func (sp *Space) newListpack(n int) Ref {
	r := sp.alloc(max(n, lpEmptySize))
	InitListpack(sp.block(r))
	return r
}

// resize reallocates *r for n bytes if it is too small or much too large, preserving its bytes
// [0:used]. It returns the allocation's whole memory.
func (sp *Space) resize(r *Ref, used, n int) []byte {
	moved := sp.Arena.Realloc(*r, used, n)
	if moved == 0 {
		panic(ErrNoSpace)
	}
	*r = moved
	return sp.block(moved)
}

// splice replaces bytes [p, p+old) of the listpack in block *r with element e, and resizes the block
// as needed. delta is the change in the element count. All changes to compact collections, except
// intsets, go through splice.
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

// detach returns a copy of b if b points into container, which the caller is about to change.
// Otherwise it returns b. The copy is valid until detach makes another copy.
func (sp *Space) detach(b, container []byte) []byte {
	if !within(b, container) {
		return b
	}
	const keep = 64 << 10 // a larger scratch buffer, left by a long element, is not reused
	if cap(sp.moving) > keep {
		sp.moving = nil
	}
	sp.moving = append(sp.moving[:0], b...)
	return sp.moving
}

// within reports whether the slice b points into the memory of the slice container.
func within(b, container []byte) bool {
	p := uintptr(unsafe.Pointer(unsafe.SliceData(b)))
	c := uintptr(unsafe.Pointer(unsafe.SliceData(container)))
	return len(b) > 0 && p >= c && p < c+uintptr(cap(container))
}

// number formats n in the scratch buffer sp.digits[slot] and returns the text.
func (sp *Space) number(slot int, n int64) []byte {
	return AppendInt(sp.digits[slot][:0], n)
}

// text returns the listpack element at position p as a string. An integer is formatted in the scratch
// buffer sp.digits[slot].
func (sp *Space) text(slot int, lp Listpack, p int) []byte {
	return lp.At(p).Bytes(&sp.digits[slot])
}
