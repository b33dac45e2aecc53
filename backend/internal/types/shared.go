package types

// sharing records the blocks that have two owners: a live value, and a Frozen of that value.
//
//  1. Nobody changes the bytes that the Frozen reads in a shared block. The live value continues
//     in a copy (unshare).
//  2. Free of a shared block ends only the ownership of the live value. The block is then retained.
//  3. The Frozen calls disown for each block that it has read, which frees a retained one.
type sharing struct {
	n        int         // number of shared blocks
	bits     []*refsPage // one bit for each Ref; nil where no block is shared
	retained int64       // capacity of the blocks that only a Frozen owns, bytes

	strings    map[Ref]*FrozenString // by the entry that they lie in
	beforeCopy func()                // see BeforeCopy; may be nil
}

// refsPage has the bits for 1 MiB of the arena.
type refsPage [refsPerPage / 64]uint64

const refsPerPage = 1 << 16

// Shared reports whether a snapshot still has to read block r. Such a block must not move.
func (a *Arena) Shared(r Ref) bool {
	bits, page := a.shared.bits, int(r/refsPerPage)
	return page < len(bits) && bits[page] != nil && bits[page][r%refsPerPage/64]&(1<<(r%64)) != 0
}

// Sharing reports whether any block is shared.
func (a *Arena) Sharing() bool { return a.shared.n > 0 }

// Retained returns how many of the allocated bytes only a snapshot still needs.
func (a *Arena) Retained() int64 { return a.shared.retained }

// share makes a Frozen the second owner of block r.
func (a *Arena) share(r Ref) {
	s, page := &a.shared, int(r/refsPerPage)
	if page >= len(s.bits) {
		s.bits = append(s.bits, make([]*refsPage, page+1-len(s.bits))...)
	}
	if s.bits[page] == nil {
		s.bits[page] = new(refsPage)
	}
	s.bits[page][r%refsPerPage/64] |= 1 << (r % 64)
	s.n++
}

// forget records that the shared block r has one owner again.
func (s *sharing) forget(r Ref) {
	s.bits[r/refsPerPage][r%refsPerPage/64] &^= 1 << (r % 64)
	s.n--
}

// leave leaves the shared block r to its Frozen.
func (a *Arena) leave(r Ref) {
	a.shared.forget(r)
	a.retain(r)
}

// retain records that only a Frozen owns block r.
func (a *Arena) retain(r Ref) { a.shared.retained += int64(a.Cap(r)) }

// disown ends a Frozen's ownership of a shared or retained block.
func (a *Arena) disown(r Ref) {
	if a.Shared(r) {
		a.shared.forget(r)
		return
	}
	a.shared.retained -= int64(a.Cap(r))
	a.Free(r)
}

// BeforeCopy sets a function that is called before a change copies shared bytes. It may read from
// any Frozen in order to free memory: a single command can change every block of a value.
func (a *Arena) BeforeCopy(f func()) { a.shared.beforeCopy = f }

// mustCopy reports whether block r is shared, even after the function of BeforeCopy.
func (a *Arena) mustCopy(r Ref) bool {
	if !a.Shared(r) {
		return false
	}
	if f := a.shared.beforeCopy; f != nil {
		f()
	}
	return a.Shared(r)
}

// unshare replaces block *r by a copy if it is shared, so that the caller may change it. It reports
// whether it has done so.
func (a *Arena) unshare(r *Ref) bool {
	if !a.mustCopy(*r) {
		return false
	}
	size := a.Cap(*r)
	to := a.Alloc(size)
	if to == 0 {
		panic(ErrNoSpace)
	}
	copy(a.Bytes(to, size), a.Bytes(*r, size))
	a.leave(*r)
	*r = to
	return true
}
