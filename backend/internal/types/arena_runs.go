package types

import "math/bits"

// Free runs of pages are listed by length, in two groups: dirty runs may still occupy memory, clean
// ones do not, because the system has taken their memory back. Dirty ones are used first, so that
// the process does not grow. Neighbouring free runs are merged at once.

const (
	numBins = 16 + 8*20
	// So many bytes of free memory, or a sixteenth of the used memory, are kept for the next
	// blocks. If there are more, the longest runs are returned to the system.
	keepDirty = 16 << 20
	// So many bytes more are returned then, so that not every freed slab costs a system call.
	trimAhead = 512 << 10
)

// runBins has lists of free runs: one list for each length below 16 pages, then eight for each
// doubling. A bit map shows which lists are not empty.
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

// firstFull returns the first non-empty bin from b on, -1 when there is none.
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

// longest returns a run of the last non-empty bin, 0 when all are empty.
func (rb *runBins) longest() uint32 {
	for w := len(rb.full) - 1; w >= 0; w-- {
		if m := rb.full[w]; m != 0 {
			return rb.head[w*64+bits.Len64(m)-1]
		}
	}
	return 0
}

// find returns a free run of at least n pages, 0 if there is none. In the first list that may have
// one the lengths differ, and find tries only a few. Every run in the later lists fits.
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

// allocRun takes n pages from the free runs, or from the unused range. It returns how many of them
// may have old content. Page 0 means that there is no space.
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
		if p = a.freeTail(); a.top-p < n { // find may have passed over this run
			return a.grow(p, n)
		}
	}
	a.unlinkRun(p)
	s := a.spans[p]
	if rest := s.pages - n; rest > 0 {
		// Which part of the run is dirty is not known; each may be.
		a.linkRun(p+n, rest, min(rest, s.dirty))
	}
	a.count()
	return p, min(n, s.dirty)
}

// freeTail returns the page from which on all pages are free.
func (a *Arena) freeTail() uint32 {
	if h := a.spans[a.top-1].head; a.spans[h].kind == spanFree {
		return h
	}
	return a.top
}

// grow takes n pages from p on, which is the freeTail, and so extends the used range.
func (a *Arena) grow(p, n uint32) (page, dirty uint32) {
	if n > a.limit-p || !a.makeReady(p+n) {
		return 0, 0
	}
	if p != a.top {
		dirty = a.spans[p].dirty
		a.unlinkRun(p)
	}
	a.top = p + n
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

// resizeLarge changes the length of a large block in place. The block gives up its tail, or takes
// pages after it, from a free run or the unused range.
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

// freeRun frees a run and merges it with its free neighbours. It returns memory to the system if
// much is unused.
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
	if over := a.Spare() - max(keepDirty, a.allocated/16); over > 0 {
		a.Trim(int(over) + trimAhead)
	}
	a.count()
}

// Trim returns free memory to the system, the longest runs first, until it has
// returned max bytes or nothing is left. It reports the bytes returned.
func (a *Arena) Trim(max int) int {
	before := a.dirtyPages
	for a.dirtyPages > 0 && (before-a.dirtyPages)<<pageShift < max {
		a.releaseLongest()
	}
	a.count()
	return (before - a.dirtyPages) << pageShift
}

func (a *Arena) releaseLongest() {
	p := a.dirty.longest()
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
