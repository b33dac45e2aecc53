package types

// sharing implements copy-on-write for snapshots. A block (an allocation in the arena) is called
// shared while it is part of a key's current value and a snapshot still has to read it. It is called
// retained once only the snapshot needs it.
//
//  1. While a key and a snapshot share an allocation, the bytes that the snapshot reads must not
//     change. A command that modifies the value first gives the key a copy (Arena.unshare).
//  2. Arena.Free does not free a shared allocation. It only records that the key no longer uses the
//     allocation, which is retained for the snapshot.
//  3. The snapshot calls Arena.disown for each allocation that it has read. This frees the allocation
//     if the key no longer uses it.
type sharing struct {
	n        int         // number of blocks that a key still uses and a snapshot still has to read
	bits     []*refsPage // one bit per Ref, set if both a key and a snapshot use that allocation; pages are allocated on demand
	retained int64       // total bytes of the blocks that only a snapshot still needs

	strings    map[Ref]*FrozenString // long strings that a snapshot is reading, by their Dict entry
	beforeCopy func()                // called before a block is copied on write; may be nil
}

// refsPage is one page of the bitmap of blocks shared with a snapshot. It covers 1 MiB of the arena.
type refsPage [refsPerPage / 64]uint64

const refsPerPage = 1 << 16

// Shared reports whether a snapshot still has to read block r. Such a block must not move.
func (a *Arena) Shared(r Ref) bool {
	bits, page := a.shared.bits, int(r/refsPerPage)
	return page < len(bits) && bits[page] != nil && bits[page][r%refsPerPage/64]&(1<<(r%64)) != 0
}

// Sharing reports whether a snapshot still has to read any allocation that is part of a key's current
// value.
func (a *Arena) Sharing() bool { return a.shared.n > 0 }

// Retained returns how many of the allocated bytes only a snapshot still needs.
func (a *Arena) Retained() int64 { return a.shared.retained }

// share records that a snapshot has to read block r, which must not be changed or reused until the
// snapshot calls disown.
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

// forget clears the bit that marks allocation r as used by both a key and a snapshot.
func (s *sharing) forget(r Ref) {
	s.bits[r/refsPerPage][r%refsPerPage/64] &^= 1 << (r % 64)
	s.n--
}

// leave records that allocation r, which a snapshot still has to read, is no longer part of any key's
// value. r stays allocated until the snapshot has read it.
func (a *Arena) leave(r Ref) {
	a.shared.forget(r)
	a.retain(r)
}

// retain counts block r as memory that only a snapshot still needs.
func (a *Arena) retain(r Ref) { a.shared.retained += int64(a.Cap(r)) }

// disown records that the snapshot no longer needs allocation r. It frees r unless r is still part of
// a key's value.
func (a *Arena) disown(r Ref) {
	if a.Shared(r) {
		a.shared.forget(r)
		return
	}
	a.shared.retained -= int64(a.Cap(r))
	a.Free(r)
}

// BeforeCopy registers f to be called before each copy-on-write of data that a snapshot still needs. f
// may advance the snapshot to free memory. This matters because a single command can otherwise force a
// copy of an entire large value.
func (a *Arena) BeforeCopy(f func()) { a.shared.beforeCopy = f }

// mustCopy reports whether block r must be copied before a write, because a snapshot still needs it.
// It first runs the BeforeCopy callback, which may let the snapshot finish with the block.
func (a *Arena) mustCopy(r Ref) bool {
	if !a.Shared(r) {
		return false
	}
	if f := a.shared.beforeCopy; f != nil {
		f()
	}
	return a.Shared(r)
}

// unshare replaces block *r with a copy if a snapshot still has to read the block, so that the caller
// may modify *r. It reports whether it made a copy.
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
