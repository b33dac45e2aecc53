package types

import "encoding/binary"

// Servers disagree about the length field that follows an element of 2^14-1, 2^21-1 or 2^28-1 bytes. Redis 7.0 and
// Holdfast write the wide form, which begins with a zero byte. Redis 8.8 and Valkey 9.1 write the narrow form without
// that byte. Each of those servers takes the other form for corruption, and the RDB version does not tell them apart.

const lpLeastDisputed = 1<<14 - 1

func lpDisputed(size int) bool { return size == lpLeastDisputed || size == 1<<21-1 || size == 1<<28-1 }

// WidenListpack returns b with all length fields in the wide form. It copies b only if that changes something.
// b may be corrupt, so the result must still pass ValidListpack.
func WidenListpack(b []byte) []byte {
	if len(b) < lpLeastDisputed || !FramedListpack(b) {
		return b
	}
	var wide []byte
	lp, copied := Listpack(b), 0
	for p := lpHeaderSize; p+lpLeastDisputed < lp.End(); {
		if span := lp.validSpan(p); span > 0 {
			p += span
			continue
		}
		if lp[p] != lpStr32 {
			return b
		}
		size := lp.dataSizeAt(p)
		next := p + size + lpBacklenSize(size) - 1
		if !lpDisputed(size) || next > lp.End() || lpDecodeBacklen(lp[p+size:next]) != size {
			return b
		}
		var field [5]byte
		lpPutBacklen(field[:], size)
		wide = append(wide, lp[copied:p+size]...)
		wide = append(wide, field[:lpBacklenSize(size)]...)
		p, copied = next, next
	}
	if wide == nil {
		return b
	}
	wide = append(wide, lp[copied:]...)
	binary.LittleEndian.PutUint32(wide, uint32(len(wide)))
	return wide
}

// Disputed reports whether servers disagree about the length field of some element. lp may be corrupt.
func (lp Listpack) Disputed() bool {
	for p, span := lpHeaderSize, 1; span > 0 && p+lpLeastDisputed < lp.End(); p += span {
		if span = lp.validSpan(p); span > lpLeastDisputed && lpDisputed(lp.dataSizeAt(p)) {
			return true
		}
	}
	return false
}

// Narrow returns a copy of lp with all length fields in the narrow form.
func (lp Listpack) Narrow() []byte {
	narrow, copied := make([]byte, 0, len(lp)), 0
	for p := lpHeaderSize; p < lp.End(); p += lp.spanAt(p) {
		if size := lp.dataSizeAt(p); lpDisputed(size) {
			narrow = append(append(narrow, lp[copied:p+size]...), 0x7F) // in place of 0x00 0xFF
			copied = p + size + 2
		}
	}
	narrow = append(narrow, lp[copied:]...)
	binary.LittleEndian.PutUint32(narrow, uint32(len(narrow)))
	return narrow
}

// SoleDisputed returns the only element of lp if servers disagree about its length field, and otherwise nil.
func (lp Listpack) SoleDisputed() []byte {
	if len(lp) < lpLeastDisputed || !lpDisputed(lp.dataSizeAt(lpHeaderSize)) || lp.Len() != 1 {
		return nil
	}
	return lp.At(lpHeaderSize).Str
}
