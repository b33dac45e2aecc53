package types

// outgrowInts converts an intset so that it can hold a non-integer member of size bytes: to a listpack
// if everything fits, otherwise to a Dict.
func (s *Set) outgrowInts(size int) {
	is, limits := s.ints(), &s.sp.Limits
	n := is.Len()
	if n > 0 {
		size = max(size, intLen(is.At(0)), intLen(is.At(n-1)))
	}
	if n >= limits.SetMaxListpackEntries || size > limits.SetMaxListpackValue {
		s.toDict(n + 1)
		return
	}
	r := s.sp.newListpack(lpEmptySize + n*3)
	for i := range n {
		e := encodeInt(is.At(i))
		s.sp.splice(&r, s.sp.listpack(r).End(), 0, &e, 1)
	}
	s.sp.Arena.Free(s.root.Ref)
	s.root = Root{Encoding: EncodingListpack, Ref: r}
}

// toDict converts the set to a Dict with room for n members. It formats integers in a local buffer,
// because an argument of the current operation may point into the shared buffer Space.digits.
func (s *Set) toDict(n int) {
	d := NewDict(s.sp.Arena)
	d.Expand(n)
	var digits [MaxIntLen]byte
	s.each(&digits, func(member []byte) bool {
		if e, _ := d.FindOrInsert(member, 0); e == 0 {
			panic(ErrNoSpace)
		}
		return true
	})
	s.sp.Arena.Free(s.root.Ref)
	s.root = Root{Encoding: EncodingHashtable, Large: d}
}

// Compact converts a small enough set of integers to the narrowest intset, for example the result of
// an intersection.
func (s *Set) Compact() {
	if s.Len() > s.sp.Limits.SetMaxIntsetEntries {
		return
	}
	if s.root.Encoding == EncodingIntset && (s.Len() == 0 || !s.NeedsRepack()) {
		return
	}
	is := InitIntset(make([]byte, 0, intsetHeaderSize+8*s.Len()))
	var digits [MaxIntLen]byte
	whole := true
	s.each(&digits, func(member []byte) bool {
		var n int64
		if n, whole = ParseInt(member); whole {
			is, _ = is.Add(n)
		}
		return whole
	})
	if whole {
		s.Free()
		s.root = Root{Encoding: EncodingIntset, Ref: s.sp.store(is)}
	}
}
