package types

import "math/bits"

// numClasses is the number of size classes. As in jemalloc, sizes grow in steps of 16 bytes up to 128
// bytes, and then in four steps per doubling, so that rounding up wastes at most a fifth of a block.
const numClasses = 8 + 4*10 // the largest class is 128 KiB

// maxSmall is the size in bytes of the largest allocation that comes from a slab. A larger allocation gets whole pages
// of its own.
var maxSmall = min(2*pageSize, classSize(numClasses-1))

// class describes one size class. Its blocks are allocated from slabs, which are groups of pages
// divided into blocks of equal size.
type class struct {
	size  uint32 // bytes in a block
	pages uint32 // pages in a slab
	count uint16 // blocks in a slab
}

var classes = makeClasses()

// makeClasses builds the table of size classes. Each class uses the smallest slab of which at most 1/64 is left over
// after dividing it into blocks.
func makeClasses() []class {
	cs := make([]class, classOf(maxSmall)+1)
	for c := range cs {
		size := classSize(c)
		pages := 1
		for pages*pageSize < size || pages*pageSize%size*64 > pages*pageSize {
			pages++
		}
		cs[c] = class{uint32(size), uint32(pages), uint16(pages * pageSize / size)}
	}
	return cs
}

func classSize(c int) int {
	if c < 8 {
		return (c + 1) * unit
	}
	group, step := (c-8)/4, (c-8)%4
	return (128 << group) * (5 + step) / 4
}

// BlockSize returns the capacity of the block that Alloc returns for n bytes.
func BlockSize(n int) int {
	if n > maxSmall {
		return int(pagesFor(n)) << pageShift
	}
	return classSize(classOf(n))
}

// classOf returns the smallest class whose blocks hold n bytes, n <= maxSmall.
func classOf(n int) int {
	if n <= 128 {
		return max(n-1, 0) / unit
	}
	shift := bits.Len(uint(n-1)) - 3 // classes are 1<<shift bytes apart: a quarter of the power of two below n
	return 8 + (shift-5)*4 + (n-1)>>shift - 4
}

func (a *Arena) allocSmall(c int) Ref {
	p := a.partial[c]
	if p == 0 {
		if p = a.newSlab(c); p == 0 {
			return 0
		}
	}
	s, cl := &a.spans[p], &classes[c]
	r := s.free
	if r != 0 {
		s.free = *(*Ref)(a.ptr(r))
	} else {
		r = pageRef(p) + Ref(uint32(s.fresh)*cl.size/unit)
		s.fresh++
	}
	if s.used++; s.used == cl.count {
		a.unlinkSlab(s)
	}
	a.allocated += int64(cl.size)
	a.holes[c]--
	return r
}

func (a *Arena) freeSmall(p uint32, r Ref) {
	s := &a.spans[p]
	cl := &classes[s.class]
	a.allocated -= int64(cl.size)
	a.holes[s.class]++
	if s.used == cl.count {
		a.linkSlab(p, s)
	}
	if s.used--; s.used == 0 {
		a.unlinkSlab(s)
		a.holes[s.class] -= int(cl.count)
		a.freeRun(p, cl.pages, cl.pages)
		return
	}
	*(*Ref)(a.ptr(r)) = s.free
	s.free = r
}

// newSlab allocates a slab for size class c. It returns 0 if there is no space.
func (a *Arena) newSlab(c int) uint32 {
	n := classes[c].pages
	p, _ := a.allocRun(n, false)
	if p == 0 {
		return 0
	}
	for i := range n {
		a.spans[p+i].head = p
	}
	s := &a.spans[p]
	*s = span{head: p, pages: n, class: uint8(c), kind: spanSlab}
	a.linkSlab(p, s)
	a.holes[c] += int(classes[c].count)
	return p
}

func (a *Arena) linkSlab(p uint32, s *span) {
	first := a.partial[s.class]
	s.next, s.prev = first, 0
	if first != 0 {
		a.spans[first].prev = p
	}
	a.partial[s.class] = p
}

func (a *Arena) unlinkSlab(s *span) {
	if s.next != 0 {
		a.spans[s.next].prev = s.prev
	}
	if s.prev != 0 {
		a.spans[s.prev].next = s.next
	} else {
		a.partial[s.class] = s.next
	}
}
