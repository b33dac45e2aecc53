package types

import (
	"encoding/binary"
	"slices"
)

// Insert puts value before position p; at End it appends.
func (lp Listpack) Insert(p int, value []byte) Listpack {
	e := encodeString(value)
	return lp.splice(p, 0, &e, 1)
}

// Append puts value at the end.
func (lp Listpack) Append(value []byte) Listpack { return lp.Insert(lp.End(), value) }

// splice replaces lp[p:p+old] with element e, and adds countDelta to the element count. All edits go
// through splice.
func (lp Listpack) splice(p, old int, e *element, countDelta int) Listpack {
	size := e.size()
	count := binary.LittleEndian.Uint16(lp[4:])
	before := len(lp)
	if size > old {
		lp = slices.Grow(lp, size-old)[:before+size-old]
	}
	copy(lp[p+size:], lp[p+old:before])
	lp = lp[:before+size-old]
	if size > 0 {
		e.write(lp[p:])
	}
	lp.setHeader(count, countDelta)
	return lp
}

// setHeader stores len(lp) and count+delta in the header. A count of 65535 means unknown and is left
// unchanged, even when elements are removed.
func (lp Listpack) setHeader(count uint16, delta int) {
	binary.LittleEndian.PutUint32(lp, uint32(len(lp)))
	if count == lpCountUnknown {
		return
	}
	n := int(count) + delta
	binary.LittleEndian.PutUint16(lp[4:], uint16(min(n, lpCountUnknown)))
}
