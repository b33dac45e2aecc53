package types

// Only this package's tests need these.

// Clear frees all entries and the tables.
func (d *Dict) Clear() {
	for !d.ClearStep(1 << 20) {
	}
}

// Registers returns the value of every register.
func (h HLL) Registers() (r [HLLRegisters]byte, err error) {
	err = h.Merge(&r)
	return r, err
}

// Encoding returns listpack or quicklist.
func (l *List) Encoding() Encoding { return l.root.Encoding }

// NewListpack returns an empty listpack on the Go heap with room for capacity bytes.
func NewListpack(capacity int) Listpack {
	return InitListpack(make([]byte, 0, max(capacity, lpEmptySize)))
}

// Size returns the length of the element as a string, in bytes.
func (e Element) Size() int {
	if e.Str == nil {
		return intLen(e.Int)
	}
	return len(e.Str)
}

// Prepend puts value at the beginning.
func (lp Listpack) Prepend(value []byte) Listpack { return lp.Insert(lpHeaderSize, value) }

// AppendInt puts the integer n at the end.
func (lp Listpack) AppendInt(n int64) Listpack {
	e := encodeInt(n)
	return lp.splice(lp.End(), 0, &e, 1)
}

// Replace puts value in the place of the element at p.
func (lp Listpack) Replace(p int, value []byte) Listpack {
	e := encodeString(value)
	return lp.splice(p, lp.spanAt(p), &e, 0)
}

// Delete removes up to n elements starting at position p. The element that followed them, if any, is
// then at p.
func (lp Listpack) Delete(p, n int) Listpack {
	end, removed := p, 0
	for removed < n && lp[end] != lpEnd {
		end += lp.spanAt(end)
		removed++
	}
	if removed == 0 {
		return lp
	}
	return lp.splice(p, end-p, &element{}, -removed)
}

// DeleteIndex removes up to n elements starting at an index (negative from the end).
func (lp Listpack) DeleteIndex(index, n int) Listpack {
	p := lp.Seek(index)
	if p < 0 {
		return lp
	}
	return lp.Delete(p, n)
}
