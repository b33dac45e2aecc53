package types

import "encoding/binary"

// ValidListpack reports whether b, which comes from an RDB file, RESTORE or a full resync, is a
// listpack that can be traversed without reading out of bounds. It checks the total size, the
// terminator, the bounds and trailing length of each element, and the element count. The count must be
// a multiple of tuple: 2 for field-value pairs, otherwise 1.
func ValidListpack(b []byte, tuple int) bool {
	if len(b) < lpEmptySize || uint64(len(b)) != uint64(binary.LittleEndian.Uint32(b)) || b[len(b)-1] != lpEnd {
		return false
	}
	lp := Listpack(b)
	count := 0
	p := lpHeaderSize
	for p < lp.End() {
		span := lp.validSpan(p)
		if span == 0 {
			return false
		}
		p += span
		count++
	}
	header := int(binary.LittleEndian.Uint16(b[4:]))
	return p == lp.End() && (header == lpCountUnknown || header == count) && count%tuple == 0
}

// validSpan returns the size of the element at p, or 0 if it is malformed or would reach the
// terminator. Nothing past the slice is read to find out.
func (lp Listpack) validSpan(p int) int {
	body := len(lp) - 1 - p // bytes up to the terminator
	c := lp[p]
	if c > lpInt64 || c&0xF0 == 0xE0 && body < 2 || c == lpStr32 && body < 5 {
		return 0
	}
	size := lp.dataSizeAt(p)
	span := size + lpBacklenSize(size)
	if span > body || lpDecodeBacklen(lp[p+size:p+span]) != size {
		return 0
	}
	return span
}
