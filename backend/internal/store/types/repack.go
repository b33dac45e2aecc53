package types

// Removals can leave a collection larger and slower than a new one with the same elements: its table is
// halfway through a rehash that no command continues, or it would now fit a compact encoding. Each type
// that can be left so has two methods, which the store calls:
//
//   - NeedsRepack is a cheap test after each change. It may report a collection in which Repack then finds
//     nothing to do.
//   - Repack does about *n elements of the work, subtracts them from *n, and reports whether it has
//     finished. It may change the Root, but not the elements. No snapshot may be reading the collection.
//
// Commands do not repack, because a collection whose size hovers around a limit would be converted back
// and forth.

// needsRepack reports whether the table should be resized or scattered, or the entries may have come
// to fit a compact encoding with the given limit on their number.
func (d *Dict) needsRepack(compactLen int) bool {
	from, to := &d.tables[0], &d.tables[1]
	if d.mayFit(compactLen) {
		return true
	}
	unfinished := d.moved >= 0 && len(to.buckets) <= len(from.buckets) // unfinished growth costs little
	crowded := from.crowded || to.crowded
	return unfinished || crowded || d.sparserThan(maxSparsity)
}

// mayFit reports whether the Dict is within a limit on its entries, but has shrunk or was created for more.
// A command sizes a new collection by its arguments, which may have duplicates.
func (d *Dict) mayFit(entries int) bool {
	return d.Len() <= entries && (d.shrunk || len(d.tables[0].buckets) > entries)
}

// fit gives the table the size that a new one would have, in steps as Repack does.
func (d *Dict) fit(n *int) (done bool) {
	d.ShrinkBelow(2)
	for d.Rehash(warmBuckets) {
		*n -= warmBuckets
		if *n <= 0 {
			return false
		}
	}
	d.shrunk = false
	return true
}

// fitsListpack reports whether the Dict has at most the given number of entries, and no key longer than
// size. If values is true, the same goes for the values of hash fields. It subtracts its work from *n.
func (d *Dict) fitsListpack(entries, size int, values bool, n *int) bool {
	fits := d.Len() <= entries
	if !fits {
		return false
	}
	d.Each(func(e Ref) bool {
		*n--
		fits = len(d.Key(e)) <= size && (!values || len(d.fieldValue(e)) <= size)
		return fits
	})
	return fits
}

// storePacked stores the elements in Space.packed as a new listpack.
func (sp *Space) storePacked() Ref {
	r := sp.newListpack(lpEmptySize + len(sp.packed.bytes))
	sp.graft(&r, sp.packed.bytes, sp.packed.n)
	return r
}

// NeedsRepack reports whether Repack may make the set smaller or faster.
func (s *Set) NeedsRepack() bool {
	limits := &s.sp.Limits
	switch s.root.Encoding {
	case EncodingIntset:
		return s.ints().width() > s.ints().neededWidth()
	case EncodingListpack:
		return s.Len() <= limits.SetMaxIntsetEntries && s.lp().allIntegers()
	}
	d := s.dict()
	if d.mayFit(limits.SetMaxIntsetEntries) {
		if _, isInt := ParseInt(d.Key(d.nth(0))); isInt {
			return true
		}
	}
	return d.needsRepack(limits.SetMaxListpackEntries)
}

func (lp Listpack) allIntegers() bool {
	for p := lp.First(); p >= 0; p = lp.Next(p) {
		if _, ok := lp.intAt(p); !ok {
			return false
		}
	}
	return true
}

// Repack gives the set the encoding and the table of a new one.
func (s *Set) Repack(n *int) (done bool) {
	if s.root.Large != nil && !s.dict().fit(n) {
		return false
	}
	limits := &s.sp.Limits
	*n -= min(s.Len(), limits.SetMaxIntsetEntries)
	s.Compact()
	if s.root.Large == nil || !s.dict().fitsListpack(limits.SetMaxListpackEntries, limits.SetMaxListpackValue, false, n) {
		return true
	}
	s.sp.packed.reset()
	s.Each(func(member []byte) bool {
		s.sp.packed.text(member)
		return true
	})
	s.Free()
	s.root = Root{Encoding: EncodingListpack, Ref: s.sp.storePacked()}
	return true
}

// NeedsRepack reports whether Repack may make the hash smaller or faster.
func (h *Hash) NeedsRepack() bool {
	if h.large() {
		return h.dict().needsRepack(h.sp.Limits.HashMaxListpackEntries)
	}
	return h.root.Encoding == EncodingListpackEx && h.NextExpiry() == 0
}

// noteShortening records whether giving a field of a large hash this value may let the hash fit a listpack.
func (h *Hash) noteShortening(field, value []byte) {
	d, limits := h.dict(), &h.sp.Limits
	if d.Len() > limits.HashMaxListpackEntries || len(value) > limits.HashMaxListpackValue {
		return
	}
	if e := d.Peek(field); e != 0 && len(d.fieldValue(e)) > limits.HashMaxListpackValue {
		d.shrunk = true
	}
}

// Repack gives the hash the encoding and the table of a new one. The handle must not hide expired fields.
func (h *Hash) Repack(n *int) (done bool) {
	if !h.large() {
		if h.NeedsRepack() {
			*n -= h.Len()
			h.pack(EncodingListpack)
		}
		return true
	}
	if !h.dict().fit(n) {
		return false
	}
	entries, encoding := h.sp.Limits.HashMaxListpackEntries, EncodingListpack
	if h.NextExpiry() != 0 {
		entries, encoding = min(entries, maxListpackEx), EncodingListpackEx
	}
	if h.dict().fitsListpack(entries, h.sp.Limits.HashMaxListpackValue, true, n) {
		h.pack(encoding)
	}
	return true
}

// pack stores the fields in a new listpack, in the order of their expiries. Only a large hash may have some.
func (h *Hash) pack(encoding Encoding) {
	p := &h.sp.packed
	p.reset()
	add := func(field, value []byte, at int64) {
		p.text(field)
		p.text(value)
		if encoding == EncodingListpackEx {
			p.int(at)
		}
	}
	if encoding == EncodingListpackEx {
		d := h.dict()
		d.expiries.each(func(e Ref) { add(d.Key(e), d.fieldValue(e), d.fieldExpiry(e)) })
	}
	h.EachWithExpiry(func(field, value []byte, at int64) bool {
		if at == 0 {
			add(field, value, 0)
		}
		return true
	})
	h.Free()
	h.root = Root{Encoding: encoding, Ref: h.sp.storePacked()}
}

// NeedsRepack reports whether Repack may make the sorted set smaller or faster.
func (z *ZSet) NeedsRepack() bool {
	return z.large() && z.index().dict.needsRepack(z.sp.Limits.ZSetMaxListpackEntries)
}

// Repack gives the sorted set the encoding and the table of a new one.
func (z *ZSet) Repack(n *int) (done bool) {
	if !z.large() {
		return true
	}
	d, limits := &z.index().dict, &z.sp.Limits
	if !d.fit(n) {
		return false
	}
	if !d.fitsListpack(limits.ZSetMaxListpackEntries, limits.ZSetMaxListpackValue, false, n) {
		return true
	}
	p := &z.sp.packed
	p.reset()
	var buf [MaxDoubleLen]byte
	z.Each(0, z.Len(), false, func(member []byte, score float64) bool {
		p.text(member)
		e := encodeScore(score, &buf)
		p.add(&e)
		return true
	})
	z.Free()
	z.root = Root{Encoding: EncodingListpack, Ref: z.sp.storePacked()}
	return true
}
