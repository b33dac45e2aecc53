package types

import (
	"slices"
	"unsafe"
)

// positionSet is a sorted set of SCAN positions, at about six bytes each. They are stored in blocks,
// and a B+ tree indexes each block by a lower bound of its positions.
type positionSet struct {
	a    *Arena
	tree idTree
}

const blockPositions = 63 // a block then takes 256 bytes

type positionBlock struct {
	n  uint32
	at [blockPositions]uint32
}

const positionBlockSize = int(unsafe.Sizeof(positionBlock{}))

func (b *positionBlock) list() []uint32 { return b.at[:b.n] }

func boundOf(p uint32) StreamID { return StreamID{Ms: uint64(p)} }

func (s *positionSet) blocks() ids { return s.tree.bind(s.a, 8) }

func (s *positionSet) block(c idCursor) *positionBlock {
	return (*positionBlock)(s.a.ptr(*nodeRef(c.value())))
}

// add adds p unless it is there. It returns false if there is no space.
func (s *positionSet) add(p uint32) bool {
	c := s.blocks().seekLast(boundOf(p))
	if !c.ok() {
		return s.addBlock(0, []uint32{p})
	}
	b := s.block(c)
	i, found := slices.BinarySearch(b.list(), p)
	if found {
		return true
	}
	if b.n == blockPositions {
		return s.split(b) && s.add(p)
	}
	b.n++
	copy(b.list()[i+1:], b.list()[i:])
	b.at[i] = p
	return true
}

// split moves the upper half of b to a new block. It returns false if there is no space.
func (s *positionSet) split(b *positionBlock) bool {
	const half = blockPositions / 2
	if !s.addBlock(b.at[half], b.list()[half:]) {
		return false
	}
	b.n = half
	return true
}

// addBlock adds a block with the given lower bound and positions. It returns false if there is no space.
func (s *positionSet) addBlock(bound uint32, positions []uint32) bool {
	// The tree panics if it cannot allocate, but a full arena must only fail the write of a key.
	reserve := s.a.Alloc(4 * pageSize) // enough for a new slab of each size that the block and the tree may need
	if reserve == 0 {
		return false
	}
	s.a.Free(reserve)
	r := s.a.Alloc(positionBlockSize)
	b := (*positionBlock)(s.a.ptr(r))
	b.n = uint32(copy(b.at[:], positions))
	value, _ := s.blocks().put(boundOf(bound))
	*nodeRef(value) = r
	return true
}

// remove removes p if it is there.
func (s *positionSet) remove(p uint32) {
	c := s.blocks().seekLast(boundOf(p))
	if !c.ok() {
		return
	}
	b := s.block(c)
	i, found := slices.BinarySearch(b.list(), p)
	if !found {
		return
	}
	copy(b.list()[i:], b.list()[i+1:])
	b.n--
	switch {
	case b.n == 0:
		s.drop(c)
	case b.n < blockPositions/2:
		before, after := c, c
		before.prev()
		after.next()
		if !s.merge(before, c) {
			s.merge(c, after)
		}
	}
}

// merge joins two adjacent blocks if both exist and the result is at most three quarters full, and
// reports whether it did.
func (s *positionSet) merge(left, right idCursor) bool {
	if !left.ok() || !right.ok() {
		return false
	}
	a, b := s.block(left), s.block(right)
	if a.n+b.n > blockPositions*3/4 {
		return false
	}
	a.n += uint32(copy(a.at[a.n:], b.list()))
	s.drop(right)
	return true
}

func (s *positionSet) drop(c idCursor) {
	s.a.Free(*nodeRef(c.value()))
	s.blocks().remove(c.id())
}

// each visits the positions from the given one on, in ascending order, until visit returns false.
func (s *positionSet) each(from uint32, visit func(p uint32) bool) {
	c := s.blocks().seekLast(boundOf(from))
	if !c.ok() {
		c = s.blocks().seek(StreamID{})
	}
	for ; c.ok(); c.next() {
		list := s.block(c).list()
		first, _ := slices.BinarySearch(list, from)
		for _, p := range list[first:] {
			if !visit(p) {
				return
			}
		}
	}
}

// memory returns the size of the set in bytes. The set may be nil.
func (s *positionSet) memory() int {
	if s == nil {
		return 0
	}
	return int(s.tree.n)*positionBlockSize + s.blocks().memory()
}

// clearStep frees about *n blocks, subtracts their number from *n, and reports whether the set is empty.
func (s *positionSet) clearStep(n *int) (done bool) {
	for *n > 0 && s.tree.n > 0 {
		*n -= s.blocks().dropLast(func(value unsafe.Pointer) { s.a.Free(*nodeRef(value)) })
	}
	return s.tree.n == 0
}
