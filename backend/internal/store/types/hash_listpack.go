package types

import "slices"

// With EncodingListpackEx, each field of a hash takes three listpack elements: name, value and expiry.
// The fields are sorted by expiry, and those without one come last. The expired fields are therefore
// always at the front.

// maxListpackEx limits the number of fields with this encoding, even if hash-max-listpack-entries is
// higher. Setting an expiry scans the listpack several times, which for more fields takes longer than
// all the rest of the command.
const maxListpackEx = 128

// packedField locates one field in the listpack of a compact hash.
type packedField struct {
	name, value, end int   // positions of the two elements, and of whatever follows the field
	at               int64 // expiry, or 0
}

// width returns the number of listpack elements per field.
func (h *Hash) width() int {
	if h.root.Encoding == EncodingListpackEx {
		return 3
	}
	return 2
}

// packedAt returns the field whose name is at position p.
func (h *Hash) packedAt(p int) packedField { return h.decode(h.lp(), p) }

func (h *Hash) decode(lp Listpack, p int) packedField {
	f := packedField{name: p, value: p + lp.spanAt(p)}
	f.end = f.value + lp.spanAt(f.value)
	if h.root.Encoding == EncodingListpackEx {
		f.at, _ = lp.intAt(f.end)
		f.end += lp.expirySpan(f.end)
	}
	return f
}

// packedFields iterates over all fields, including the expired ones.
func (h *Hash) packedFields(yield func(packedField) bool) {
	lp := h.lp()
	for p := lp.First(); p >= 0; {
		f := h.decode(lp, p)
		if !yield(f) {
			return
		}
		p = lp.orNone(f.end)
	}
}

// position returns the position of a field's name in the hash's listpack lp, or -1.
func (h *Hash) position(lp Listpack, field []byte) int {
	if h.root.Encoding != EncodingListpackEx {
		return lp.Find(lp.First(), field, 1)
	}
	name := soughtValue(field)
	for p := lpHeaderSize; lp[p] != lpEnd; p += lp.expirySpan(p) {
		if lp.matches(p, &name) {
			return p
		}
		p += lp.spanAt(p)
		p += lp.spanAt(p)
	}
	return -1
}

// findPacked looks up a field, which may have expired.
func (h *Hash) findPacked(field []byte) (f packedField, ok bool) {
	lp := h.lp()
	p := h.position(lp, field)
	if p < 0 {
		return f, false
	}
	return h.decode(lp, p), true
}

func (h *Hash) removePacked(f packedField) {
	h.sp.splice(&h.root.Ref, f.name, f.end-f.name, &element{}, -h.width())
}

// setPacked sets the value and the expiry of a field, and reports whether the field is new.
func (h *Hash) setPacked(field, value []byte, at int64) (added bool) {
	old, existed := h.findPacked(field)
	if existed && old.at == at {
		el := encodeString(value)
		h.sp.splice(&h.root.Ref, old.value, h.lp().spanAt(old.value), &el, 0)
		return h.expired(old.at)
	}
	// The arguments are copied because they may point into the listpack.
	h.sp.moving = append(append(h.sp.moving[:0], field...), value...)
	field, value = h.sp.moving[:len(field)], h.sp.moving[len(field):]
	if !h.timed() && !h.canWiden() {
		h.convert()
		return h.SetWithExpiry(field, value, at)
	}
	if existed {
		h.removePacked(old)
	}
	if !h.timed() {
		h.widen()
	}
	p := h.positionFor(at)
	for _, el := range [...]element{encodeString(field), encodeString(value), encodeInt(at)} {
		h.sp.splice(&h.root.Ref, p, 0, &el, 1)
		p += el.size()
	}
	if h.Len() > min(h.sp.Limits.HashMaxListpackEntries, maxListpackEx) {
		h.convert()
	}
	return !existed || h.expired(old.at)
}

// positionFor returns where a field with the given expiry belongs. It goes after the fields with the
// same expiry, so that saving and loading a hash preserves its order.
func (h *Hash) positionFor(at int64) int {
	lp := h.lp()
	if at == 0 || lp.First() < 0 {
		return lp.End()
	}
	if last, _ := lp.intAt(lp.Last()); last != 0 && last <= at { // the usual case: all fields get the same TTL
		return lp.End()
	}
	for p := lp.First(); ; { // ends at the last field, if not earlier
		q := p + lp.spanAt(p)
		q += lp.spanAt(q)
		if other, _ := lp.intAt(q); other == 0 || other > at {
			return p
		}
		p = q + lp.expirySpan(q)
	}
}

// expirySpan is a faster spanAt for an element that holds an expiry.
func (lp Listpack) expirySpan(p int) int {
	if lp[p] == lpInt64 {
		return 1 + 8 + 1 // encoding, integer and length
	}
	return lp.longSpanAt(p)
}

// canWiden reports whether a hash with EncodingListpack is short enough for EncodingListpackEx, and has
// distinct field names. RESTORE accepts a listpack with duplicates unless it sanitizes the payload, but
// a snapshot with duplicates among expiring fields could not be loaded. A Dict merges them.
func (h *Hash) canWiden() bool {
	if h.Len() > maxListpackEx {
		return false
	}
	lp, sums := h.lp(), make([]uint64, 0, maxListpackEx)
	for f := range h.packedFields {
		sums = append(sums, h.sp.Arena.hashKey.hash(h.sp.text(0, lp, f.name)))
	}
	slices.Sort(sums)
	return len(slices.Compact(sums)) == h.Len()
}

// widen converts the hash from EncodingListpack to EncodingListpackEx.
func (h *Hash) widen() {
	none := encodeInt(0)
	for p := h.lp().First(); p >= 0; {
		end := h.packedAt(p).end
		p = h.sp.splice(&h.root.Ref, end, 0, &none, 1).Next(end)
	}
	h.root.Encoding = EncodingListpackEx
}
