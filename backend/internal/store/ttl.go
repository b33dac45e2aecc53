package store

import (
	"encoding/binary"
	"math/rand/v2"
	"unsafe"

	"holdfast/backend/internal/store/types"
)

// ttlIndex is an unordered array of the entries that have an expiry, so that active expiry can find
// them among millions of other entries. Each such entry stores its array index (slot) after its value.
// When a slot is freed, the last entry moves into it. The array is allocated in fixed-size pieces, so
// that it grows without copying.
type ttlIndex struct {
	arena  *types.Arena
	pieces []types.Ref
	n      int // number of used slots
	next   int // slot with which the expire cycle continues
}

const ttlPiece = 2048 // number of slots in each allocation of a ttlIndex

func (x *ttlIndex) at(slot uint32) *types.Ref {
	b := x.arena.Bytes(x.pieces[slot/ttlPiece], ttlPiece*4)
	return (*types.Ref)(unsafe.Pointer(&b[slot%ttlPiece*4]))
}

func (x *ttlIndex) set(slot uint32, e types.Ref) { *x.at(slot) = e }

// add appends entry e to the index and returns its position (slot). ok is false if there is no memory.
func (x *ttlIndex) add(e types.Ref) (slot uint32, ok bool) {
	if x.n == len(x.pieces)*ttlPiece {
		p := x.arena.Alloc(ttlPiece * 4)
		if p == 0 {
			return 0, false
		}
		x.pieces = append(x.pieces, p)
	}
	slot = uint32(x.n)
	x.n++
	x.set(slot, e)
	return slot, true
}

// remove frees a slot by moving the last entry of the index into it. It returns the moved entry, or 0
// if the freed slot was the last.
func (x *ttlIndex) remove(slot uint32) types.Ref {
	x.n--
	last := uint32(x.n)
	e := *x.at(last)
	x.set(slot, e)
	if pieces := x.n/ttlPiece + 2; pieces < len(x.pieces) { // free an unused chunk of the array, but keep one spare chunk
		x.arena.Free(x.pieces[pieces])
		x.pieces = x.pieces[:pieces]
	}
	if slot == last {
		return 0
	}
	return e
}

// random returns a random entry. There must be one.
func (x *ttlIndex) random() types.Ref { return *x.at(uint32(rand.IntN(x.n))) }

func (x *ttlIndex) clear() {
	for _, p := range x.pieces {
		x.arena.Free(p)
	}
	x.pieces, x.n, x.next = nil, 0, 0
}

// trailer returns the two fields stored after the value of an entry with a TTL: its expiry in Unix ms,
// and its slot in the expiry index.
func (ks *keyspace) trailer(e types.Ref) (expire int64, slot uint32) {
	v := ks.dict.Value(e)
	t := v[len(v)-trailerSize:]
	return int64(binary.LittleEndian.Uint64(t)), binary.LittleEndian.Uint32(t[8:])
}

func (ks *keyspace) setTrailer(e types.Ref, expire int64, slot uint32) {
	v := ks.dict.Value(e)
	t := v[len(v)-trailerSize:]
	binary.LittleEndian.PutUint64(t, uint64(expire))
	binary.LittleEndian.PutUint32(t[8:], slot)
}

// expireOf returns the entry's expiry in Unix ms, or 0 if it has none.
func (ks *keyspace) expireOf(e types.Ref) int64 {
	if ks.dict.Meta(e)&metaTTL == 0 {
		return 0
	}
	expire, _ := ks.trailer(e)
	return expire
}

// setExpire sets the expiry of e in Unix ms; 0 removes the expiry. It returns the entry, which may
// have moved. If there is no space, it returns 0 and changes nothing.
func (ks *keyspace) setExpire(e types.Ref, expire int64) types.Ref {
	had := ks.dict.Meta(e)&metaTTL != 0
	switch {
	case expire == 0 && had:
		ks.leaveIndex(e)
		ks.setMeta(e, metaTTL, 0)
		return ks.resizeBy(e, -trailerSize)
	case expire == 0:
	case had:
		_, slot := ks.trailer(e)
		ks.setTrailer(e, expire, slot)
	default:
		slot, ok := ks.ttl.add(e)
		if !ok {
			return 0
		}
		moved := ks.resizeBy(e, trailerSize)
		if moved == 0 {
			ks.ttl.remove(slot)
			return 0
		}
		e = moved
		ks.ttl.set(slot, e)
		ks.setMeta(e, 0, metaTTL)
		ks.setTrailer(e, expire, slot)
	}
	return e
}

// resizeBy adds n bytes to the end of entry e, or removes them if n is negative. It returns the entry,
// which may have moved, or 0 if there is no space.
func (ks *keyspace) resizeBy(e types.Ref, n int) types.Ref {
	moved := ks.dict.Resize(e, len(ks.dict.Value(e))+n)
	if moved != 0 && moved != e {
		ks.hashes.Move(ks.nextFieldExpiry(moved), e, moved)
	}
	return moved
}

// leaveIndex removes e from the expiry index. The slot number stored in e is invalid afterwards.
func (ks *keyspace) leaveIndex(e types.Ref) {
	_, slot := ks.trailer(e)
	if filler := ks.ttl.remove(slot); filler != 0 {
		expire, _ := ks.trailer(filler)
		ks.setTrailer(filler, expire, slot)
	}
}
