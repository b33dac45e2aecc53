package store

import (
	"math"
	"math/bits"
	"math/rand/v2"
	"slices"
	"unsafe"

	"holdfast/backend/internal/store/types"
)

// ttlIndex is an unordered array of the entries that have an expiry. Each such entry stores its array index (slot)
// after its value. When a slot is freed, the last entry moves into it. The array is allocated in pieces, so that it
// grows without copying.
//
// Each block of slots, each piece and the whole index have a field "earliest": no entry in them expires before that
// time. A sweep (DB.sweep) therefore reads only the blocks that may have expired entries. Commands only ever lower
// these times, so deleting a key or extending its life need not look at its neighbors. The sweep raises them again.
type ttlIndex struct {
	arena    *types.Arena
	pieces   []ttlPieceRef
	n        int // number of used slots
	earliest int64
	sum      expirySum
	unswept  int // number of blocks that the current sweep has yet to pass; 0 between sweeps
}

// A block is small, because one expired entry makes the sweep read all the others. A piece fills a page.
const (
	ttlBlockSlots  = 16
	ttlPieceBytes  = 8 << 10
	ttlPieceBlocks = ttlPieceBytes / (8 + ttlBlockSlots*4)
	ttlPieceSlots  = ttlPieceBlocks * ttlBlockSlots
)

// never is the earliest expiry among no entries.
const never = math.MaxInt64

// ttlPiece is the layout of a piece in the arena.
type ttlPiece struct {
	earliest [ttlPieceBlocks]int64
	entries  [ttlPieceSlots]types.Ref
}

// ttlPieceRef keeps a piece's earliest time outside the piece, so that a sweep passes it without a cache miss.
type ttlPieceRef struct {
	earliest int64
	ref      types.Ref
}

func (x *ttlIndex) piece(i int) *ttlPiece {
	return (*ttlPiece)(unsafe.Pointer(&x.arena.Bytes(x.pieces[i].ref, ttlPieceBytes)[0]))
}

func (x *ttlIndex) at(slot uint32) *types.Ref {
	return &x.piece(int(slot / ttlPieceSlots)).entries[slot%ttlPieceSlots]
}

// set records the new address of the entry in a slot.
func (x *ttlIndex) set(slot uint32, e types.Ref) { *x.at(slot) = e }

// place puts entry e, which has the given expiry, into a slot.
func (x *ttlIndex) place(slot uint32, e types.Ref, expire int64) {
	i, within := int(slot/ttlPieceSlots), slot%ttlPieceSlots
	p := x.piece(i)
	p.entries[within] = e
	if block := within / ttlBlockSlots; expire < p.earliest[block] {
		p.earliest[block] = expire
		x.pieces[i].earliest = min(x.pieces[i].earliest, expire)
		x.earliest = min(x.earliest, expire)
	}
}

// add appends entry e to the index and returns its slot. ok is false if there is no memory.
func (x *ttlIndex) add(e types.Ref, expire int64) (slot uint32, ok bool) {
	if x.n == len(x.pieces)*ttlPieceSlots && !x.grow() {
		return 0, false
	}
	slot = uint32(x.n)
	x.n++
	x.sum.add(expire)
	x.place(slot, e, expire)
	return slot, true
}

// change records a new expiry of the entry in a slot.
func (x *ttlIndex) change(slot uint32, e types.Ref, from, to int64) {
	x.sum.subtract(from)
	x.sum.add(to)
	if to < from {
		x.place(slot, e, to)
	}
}

// pop frees the last slot and returns its entry. expire is the expiry of the entry that leaves the index. If that is
// another one, the caller must place the returned entry in its slot.
func (x *ttlIndex) pop(expire int64) types.Ref {
	x.n--
	x.sum.subtract(expire)
	e := *x.at(uint32(x.n))
	x.shrink(ttlPieceSlots / 2) // the margin keeps a key that comes and goes from allocating a piece each time
	return e
}

func (x *ttlIndex) grow() (ok bool) {
	ref := x.arena.Alloc(ttlPieceBytes)
	if ref == 0 {
		return false
	}
	x.pieces = append(x.pieces, ttlPieceRef{earliest: never, ref: ref})
	p := x.piece(len(x.pieces) - 1)
	for block := range p.earliest {
		p.earliest[block] = never
	}
	return true
}

// shrink frees the last piece if the others have at least the given number of free slots.
func (x *ttlIndex) shrink(margin int) {
	last := len(x.pieces) - 1
	if x.n+margin > last*ttlPieceSlots {
		return
	}
	x.arena.Free(x.pieces[last].ref)
	x.pieces = x.pieces[:last]
	x.unswept = min(x.unswept, last*ttlPieceBlocks)
	if last < cap(x.pieces)/4 {
		x.pieces = slices.Clone(x.pieces)
	}
}

// random returns a random entry. There must be one.
func (x *ttlIndex) random() types.Ref { return *x.at(uint32(rand.IntN(x.n))) }

func (x *ttlIndex) clear() {
	for _, p := range x.pieces {
		x.arena.Free(p.ref)
	}
	*x = ttlIndex{arena: x.arena}
}

// expirySum is a sum of expiry times. It has 128 bits, because a single time may need 63.
type expirySum struct{ high, low uint64 }

func (s *expirySum) add(expire int64) {
	low, carry := bits.Add64(s.low, uint64(max(expire, 0)), 0)
	s.high, s.low = s.high+carry, low
}

func (s *expirySum) subtract(expire int64) {
	low, borrow := bits.Sub64(s.low, uint64(max(expire, 0)), 0)
	s.high, s.low = s.high-borrow, low
}

// mean returns the average of the n times in the sum, or 0 if there are none.
func (s expirySum) mean(n int) int64 {
	if n == 0 {
		return 0
	}
	mean, _ := bits.Div64(s.high, s.low, uint64(n))
	return int64(mean)
}
