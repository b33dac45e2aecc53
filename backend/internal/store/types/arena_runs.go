package types

import "math/bits"

// A run is a range of consecutive pages. Free runs are kept in lists by length, in two groups: dirty
// runs may still occupy physical memory, while clean runs have been returned to the system. Dirty runs
// are reused first, so that the process does not grow. Adjacent free runs are merged immediately.

const (
	numBins = 16 + 8*20
	// keepDirty is how many bytes of free memory an arena keeps for future allocations, unless a
	// sixteenth of the used memory is more. Beyond that, a run is returned to the system as soon as it has
	// worthReleasing dirty bytes.
	keepDirty = 16 << 20
	// Smaller runs wait until they have merged, or for Trim. Each system call interrupts the other cores, and a large
	// collection leaves thousands of single slabs shortly before all of its pages are free.
	worthReleasing = 512 << 10
	// backAhead is how many bytes a growing arena asks the system to back with memory at a time. That costs much
	// less than a page fault for each page.
	backAhead = 64 << 10
)

// runBins holds lists (bins) of free page ranges by length: one list for each length below 16 pages,
// then eight lists for each doubling of the length. runBins.full is a bitmap of the non-empty lists.
type runBins struct {
	head [numBins]uint32
	full [(numBins + 63) / 64]uint64
}

func binOf(pages uint32) int {
	if pages < 16 {
		return int(pages)
	}
	lg := bits.Len32(pages) - 1
	return 16 + (lg-4)*8 + int(pages>>(lg-3)&7)
}

// firstFull returns the first non-empty bin from b on, or -1 if there is none.
func (rb *runBins) firstFull(b int) int {
	for w := b / 64; w < len(rb.full); w++ {
		m := rb.full[w]
		if w == b/64 {
			m &= ^uint64(0) << (b % 64)
		}
		if m != 0 {
			return w*64 + bits.TrailingZeros64(m)
		}
	}
	return -1
}

// longest returns the first page of one of the longest free page ranges, or 0 if there are none.
func (rb *runBins) longest() uint32 {
	for w := len(rb.full) - 1; w >= 0; w-- {
		if m := rb.full[w]; m != 0 {
			return rb.head[w*64+bits.Len64(m)-1]
		}
	}
	return 0
}

// find returns the first page of a free range of at least n pages in rb, or 0 if it finds none. rb
// groups the ranges into lists by approximate length. The list that covers length n may also hold
// shorter ranges, so find tries at most 8 of its ranges. Then it takes a range from a list of longer
// ranges, all of which fit.
func (a *Arena) find(rb *runBins, n uint32) uint32 {
	b := binOf(n)
	p := rb.head[b]
	for tries := 0; p != 0 && tries < 8; tries++ {
		if a.spans[p].pages >= n {
			return p
		}
		p = a.spans[p].next
	}
	if b = rb.firstFull(b + 1); b < 0 {
		return 0
	}
	return rb.head[b]
}

// allocRun allocates n consecutive pages, from the free lists or else at the end of the arena. It
// returns the first page, or 0 if there is no space, and how many of the pages may contain old data.
func (a *Arena) allocRun(n uint32, preferClean bool) (page, dirty uint32) {
	first, second := &a.dirty, &a.clean
	if preferClean {
		first, second = second, first
	}
	p := a.find(first, n)
	if p == 0 {
		p = a.find(second, n)
	}
	if p == 0 {
		if p = a.freeTail(); a.top-p < n { // a.find may have overlooked the free pages at the end of the arena, so grow only if there are fewer than n of them
			return a.grow(p, n)
		}
	}
	a.unlinkRun(p)
	s := a.spans[p]
	if rest := s.pages - n; rest > 0 {
		// A free range records how many of its pages still occupy physical memory (dirty), but not
		// which. After splitting the range, assume that either part may contain them.
		a.linkRun(p+n, rest, min(rest, s.dirty))
	}
	a.count()
	return p, min(n, s.dirty)
}

// freeTail returns the first page of the free space at the end of the arena.
func (a *Arena) freeTail() uint32 {
	if h := a.spans[a.top-1].head; a.spans[h].kind == spanFree {
		return h
	}
	return a.top
}

// grow allocates n pages starting at p, the first page of the free space at the end of the arena, by
// extending the used part of the arena. It returns p, or 0 if there is no space, and how many of the
// pages may contain old data.
func (a *Arena) grow(p, n uint32) (page, dirty uint32) {
	if n > a.limit-p || !a.makeReady(p+n) {
		return 0, 0
	}
	if p != a.top {
		dirty = a.spans[p].dirty
		a.unlinkRun(p)
	}
	a.top = p + n
	if a.top > a.backed && n <= pagesFor(backAhead) { // much of a large block may never be written
		a.backed = min(p+pagesFor(backAhead), a.ready)
		a.populate(p, a.backed-p)
	}
	a.count()
	return p, dirty
}

// makeReady makes the pages below end usable. It does that for many pages at a time, since each
// call changes the memory map of the process.
func (a *Arena) makeReady(end uint32) bool {
	if end <= a.ready {
		return true
	}
	step := min(max(pagesFor(2<<20), a.ready/16), pagesFor(32<<20))
	for _, to := range [2]uint32{min(max(end, a.ready+step), a.limit), end} {
		if a.commit(a.ready, to) == nil {
			a.ready = to
			return true
		}
	}
	return false
}

func (a *Arena) allocLarge(n int, zero bool) Ref {
	if n > len(a.mem) {
		return 0
	}
	if !zero {
		a.FreeStep(n) // finish deferred frees first, because reusing their pages is cheaper than using new pages
		a.churn.allocated(n)
	}
	pages := pagesFor(n)
	p, dirty := a.allocRun(pages, zero)
	if p == 0 {
		return 0
	}
	if zero && dirty > 0 {
		a.release(p, pages)
	}
	a.setLarge(p, pages)
	a.allocated += int64(pages) << pageShift
	return pageRef(p)
}

func (a *Arena) setLarge(p, pages uint32) {
	a.spans[p] = span{head: p, pages: pages, kind: spanLarge}
	a.spans[p+pages-1].head = p
}

// resizeLarge resizes the large block at page p in place, and reports whether that was possible.
// Shrinking frees the block's last pages. Growing requires that the pages after the block are free.
func (a *Arena) resizeLarge(p, pages uint32) bool {
	have := a.spans[p].pages
	behind := p + have
	switch {
	case pages < have:
		a.setLarge(p, pages)
		a.freeRun(p+pages, have-pages, have-pages)
	case pages > have:
		if behind == a.top {
			if pages > a.limit-p || !a.makeReady(p+pages) {
				return false
			}
			a.top = p + pages
			a.setLarge(p, pages)
			break
		}
		if a.spans[behind].kind != spanFree || a.spans[behind].pages < pages-have {
			return false
		}
		next := a.spans[behind]
		a.unlinkRun(behind)
		if rest := next.pages - (pages - have); rest > 0 {
			a.linkRun(p+pages, rest, min(rest, next.dirty))
		}
		a.setLarge(p, pages)
	}
	a.allocated += (int64(pages) - int64(have)) << pageShift
	a.count()
	return true
}

// freeRun frees n pages starting at p, and merges them with adjacent free pages. If the arena then
// holds too much free memory, it may return the merged run to the system.
func (a *Arena) freeRun(p, n, dirty uint32) {
	if q := p + n; q < a.top && a.spans[q].kind == spanFree {
		n += a.spans[q].pages
		dirty += a.spans[q].dirty
		a.unlinkRun(q)
	}
	if h := a.spans[p-1].head; a.spans[h].kind == spanFree {
		n += a.spans[h].pages
		dirty += a.spans[h].dirty
		a.unlinkRun(h)
		p = h
	}
	a.linkRun(p, n, dirty)
	if dirty >= worthReleasing>>pageShift && a.Spare() > max(keepDirty+int64(a.churn.allowance), a.allocated/16) {
		a.releaseRun(p)
		a.churn.returned += int(dirty) << pageShift
	}
	a.count()
}

// Trim returns free memory to the operating system, starting with the longest ranges of free pages,
// until it has released max bytes or nothing is left. It reports the number of bytes released.
func (a *Arena) Trim(max int) int {
	before := a.dirtyPages
	for a.dirtyPages > 0 && (before-a.dirtyPages)<<pageShift < max {
		a.releaseRun(a.dirty.longest())
	}
	a.count()
	returned := (before - a.dirtyPages) << pageShift
	a.churn.decay(returned)
	return returned
}

func (a *Arena) releaseRun(p uint32) {
	n := a.spans[p].pages
	a.unlinkRun(p)
	a.release(p, n)
	a.linkRun(p, n, 0)
}

func (a *Arena) linkRun(p, n, dirty uint32) {
	rb := &a.clean
	if dirty > 0 {
		rb = &a.dirty
	}
	a.dirtyPages += int(dirty)
	a.cleanPages += int(n - dirty)
	b := binOf(n)
	first := rb.head[b]
	a.spans[p] = span{head: p, pages: n, next: first, dirty: dirty, kind: spanFree}
	a.spans[p+n-1].head = p
	if first != 0 {
		a.spans[first].prev = p
	}
	rb.head[b] = p
	rb.full[b/64] |= 1 << (b % 64)
}

func (a *Arena) unlinkRun(p uint32) {
	s := &a.spans[p]
	rb := &a.clean
	if s.dirty > 0 {
		rb = &a.dirty
	}
	a.dirtyPages -= int(s.dirty)
	a.cleanPages -= int(s.pages - s.dirty)
	if s.next != 0 {
		a.spans[s.next].prev = s.prev
	}
	if s.prev != 0 {
		a.spans[s.prev].next = s.next
		return
	}
	b := binOf(s.pages)
	if rb.head[b] = s.next; s.next == 0 {
		rb.full[b/64] &^= 1 << (b % 64)
	}
}
