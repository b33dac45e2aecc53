package store

import (
	"encoding/binary"

	"holdfast/backend/internal/store/types"
)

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
		old, slot := ks.trailer(e)
		ks.setTrailer(e, expire, slot)
		ks.ttl.change(slot, e, old, expire)
	default:
		slot, ok := ks.ttl.add(e, expire)
		if !ok {
			return 0
		}
		moved := ks.resizeBy(e, trailerSize)
		if moved == 0 {
			ks.ttl.pop(expire)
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
	expire, slot := ks.trailer(e)
	if last := ks.ttl.pop(expire); last != e {
		lastExpire, _ := ks.trailer(last)
		ks.setTrailer(last, lastExpire, slot)
		ks.ttl.place(slot, last, lastExpire)
	}
}
