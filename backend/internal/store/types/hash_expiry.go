package types

// A hash field may have an expiry: a positive time in Unix ms, or 0 for none. A field has expired once
// that time has passed, but it stays stored until PopExpired or DeleteExpired removes it. Only a master
// does that, so that its replicas hold the same data whatever their clocks say.

// KeepExpiry makes Hash.SetWithExpiry leave the field's expiry as it is.
const KeepExpiry int64 = -1

// HideExpired makes this handle treat the fields that expired before now, in Unix ms, as missing. Only
// Len, NextExpiry, Clone and Freeze still include them. A new handle hides nothing.
func (h *Hash) HideExpired(now int64) { h.now = now }

func (h *Hash) expired(at int64) bool { return at != 0 && at < h.now }

// timed reports whether the hash is stored in a form that can hold expiries.
func (h *Hash) timed() bool {
	if h.large() {
		return h.dict().expiries != nil
	}
	return h.root.Encoding == EncodingListpackEx
}

// NextExpiry returns the earliest expiry of any stored field, or 0 if no field has one.
func (h *Hash) NextExpiry() (at int64) {
	switch {
	case !h.timed():
	case h.large():
		at, _ = h.dict().expiries.First()
	case h.lp().First() >= 0:
		at = h.packedAt(h.lp().First()).at
	}
	return at
}

// LiveLen returns the number of fields that have not expired.
func (h *Hash) LiveLen() (n int) {
	switch {
	case !h.expired(h.NextExpiry()):
		return h.Len()
	case h.large():
		return h.Len() - h.dict().expiries.countBefore(h.now)
	}
	for f := range h.packedFields {
		if !h.expired(f.at) {
			n++
		}
	}
	return n
}

// Expiry returns the expiry of field, or 0 if it has none. ok is false if there is no such field.
func (h *Hash) Expiry(field []byte) (at int64, ok bool) {
	if at, ok = h.storedExpiry(field); h.expired(at) {
		return 0, false
	}
	return at, ok
}

// storedExpiry is like Expiry, but also finds an expired field.
func (h *Hash) storedExpiry(field []byte) (at int64, ok bool) {
	if !h.large() {
		f, ok := h.findPacked(field)
		return f.at, ok
	}
	e := h.dict().Find(field)
	if e == 0 {
		return 0, false
	}
	return h.dict().fieldExpiry(e), true
}

// SetExpiry sets the expiry of field; 0 removes it. It reports whether the field exists.
func (h *Hash) SetExpiry(field []byte, at int64) (ok bool) {
	value, ok := h.Get(field)
	switch {
	case !ok:
	case h.large():
		h.SetWithExpiry(field, value, at)
	default:
		h.setPacked(field, value, at)
	}
	return ok
}

// SetWithExpiry sets the value and the expiry of field, and reports whether the field is new. The
// expiry may be 0 for none, or KeepExpiry.
func (h *Hash) SetWithExpiry(field, value []byte, at int64) (added bool) {
	if at == KeepExpiry {
		if at = 0; h.timed() {
			at, _ = h.Expiry(field)
		}
	}
	if at == 0 && !h.timed() {
		return h.Set(field, value)
	}
	if !h.large() && max(len(field), len(value)) > h.sp.Limits.HashMaxListpackValue {
		h.convert()
	}
	if h.large() {
		h.noteShortening(field, value)
		old, added := h.dict().putField(field, value, at)
		return added || h.expired(old)
	}
	return h.setPacked(field, value, at)
}

// EachWithExpiry is like Each, and also passes each field's expiry.
func (h *Hash) EachWithExpiry(visit func(field, value []byte, at int64) bool) {
	if h.large() {
		d := h.dict()
		d.Each(func(e Ref) bool {
			at := d.fieldExpiry(e)
			return h.expired(at) || visit(d.Key(e), d.fieldValue(e), at)
		})
		return
	}
	lp := h.lp()
	for f := range h.packedFields {
		if !h.expired(f.at) && !visit(h.sp.text(0, lp, f.name), h.sp.text(1, lp, f.value), f.at) {
			return
		}
	}
}

// DeleteExpired removes field if it has expired, and reports whether it did.
func (h *Hash) DeleteExpired(field []byte) bool {
	if at, _ := h.storedExpiry(field); !h.expired(at) {
		return false
	}
	all := h.sp.OpenHash(h.root)
	all.Delete(field)
	h.root = all.root
	return true
}

// PopExpired removes the field that expired first and appends its name to dst. ok is false if no field
// has expired.
func (h *Hash) PopExpired(dst []byte) (_ []byte, ok bool) {
	if !h.expired(h.NextExpiry()) {
		return dst, false
	}
	if h.large() {
		d := h.dict()
		_, e := d.expiries.First()
		dst = append(dst, d.Key(e)...)
		d.step()
		d.removeField(e)
		return dst, true
	}
	f := h.packedAt(h.lp().First())
	dst = h.lp().At(f.name).Append(dst)
	h.removePacked(f)
	return dst, true
}

// randomEntry returns a random field of a large hash that has not expired, or 0 if there is none. If
// nearly all fields have expired, it gives up drawing and takes the next one from a random position.
func (h *Hash) randomEntry() Ref {
	const draws = 100
	d := h.dict()
	for range draws {
		if e := d.Random(); !h.expired(d.fieldExpiry(e)) {
			return e
		}
	}
	return d.Search(func(e Ref) bool { return !h.expired(d.fieldExpiry(e)) })
}
