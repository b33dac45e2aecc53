package types

import "encoding/binary"

// In the Dict of a large hash, a field with an expiry has the flag metaExpires, stores the expiry
// after its value, and is listed in Dict.expiries. Other fields take no extra space, so the first
// expiry in a huge hash converts nothing.
const (
	metaExpires    = 1 // lowest bit of an entry's meta field
	generationStep = 2 // Dict.generation uses the remaining bits, which last 68 years at one snapshot a second
	expirySize     = 8
)

// fieldValue returns the value of the hash field in entry e.
func (d *Dict) fieldValue(e Ref) []byte {
	v := d.Value(e)
	if d.Meta(e)&metaExpires != 0 {
		return v[:len(v)-expirySize]
	}
	return v
}

// fieldExpiry returns the expiry of the hash field in entry e, or 0.
func (d *Dict) fieldExpiry(e Ref) int64 {
	if d.Meta(e)&metaExpires == 0 {
		return 0
	}
	v := d.Value(e)
	return int64(binary.LittleEndian.Uint64(v[len(v)-expirySize:]))
}

// putField sets the value and the expiry of a hash field, and returns its previous expiry. value may
// be the field's current value.
func (d *Dict) putField(field, value []byte, at int64) (old int64, added bool) {
	size := len(value)
	if at != 0 {
		size += expirySize
	}
	found, added := d.FindOrInsert(field, size)
	e := found
	if e != 0 && !added {
		if old = d.fieldExpiry(e); !d.reusable(e, size) {
			e = d.Insert(field, size)
		}
	}
	if e == 0 {
		panic(ErrNoSpace)
	}
	d.at(e).vlen = uint32(size)
	d.writeField(e, value, at)
	if e != found || at != old {
		d.expiries.Remove(old, found)
		d.expiries.Add(at, e)
	}
	if e != found {
		d.Remove(found)
	}
	return old, added
}

// reusable reports whether entry e may be overwritten with a value of the given size: the value fits
// without wasting half of the block, and no snapshot or unsent reply needs the old value.
func (d *Dict) reusable(e Ref, size int) bool {
	spare := d.Room(e) - size
	return spare >= 0 && spare <= d.Size(e)/2 && !d.immutable(e) && !d.a.Pinned(e)
}

func (d *Dict) writeField(e Ref, value []byte, at int64) {
	copy(d.Value(e), value)
	d.at(e).meta &^= metaExpires
	if at == 0 {
		return
	}
	d.at(e).meta |= metaExpires
	binary.LittleEndian.PutUint64(d.Value(e)[len(value):], uint64(at))
	if d.expiries == nil {
		d.expiries = NewExpiryIndex(d.a)
	}
}

func (d *Dict) removeField(e Ref) {
	d.expiries.Remove(d.fieldExpiry(e), e)
	d.Remove(e)
}

// findEntry returns the entry of a field of a large hash, or 0 if it is missing or has expired.
func (h *Hash) findEntry(field []byte) Ref {
	d := h.dict()
	e := d.Find(field)
	if e == 0 || h.expired(d.fieldExpiry(e)) {
		return 0
	}
	return e
}
