package types

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

// Pin keeps a large block (an allocation in an Arena) readable without the store's lock, so that a
// connection can send the value in it without copying. Until the last reader has called Release:
//
//  1. The value in the block must not be overwritten. Code that modifies the value checks Arena.Pinned
//     and writes to a copy instead.
//  2. Arena.Free does not make the block available for reuse. The freed block no longer counts as
//     allocated, because it counts toward the output buffers of the connections.
//  3. Arena.Close leaves the block mapped, and returns all other memory to the system.
//
// Compaction cannot affect a pinned block, because it never moves large blocks.
type Pin struct {
	table   *pinTable
	ref     Ref
	block   []byte
	readers int
	freed   bool
}

// pinTable tracks the allocations of an arena that connections are still sending (see Pin). It may
// outlive the arena.
type pinTable struct {
	size atomic.Int32 // len(pins) + len(unused); while this is 0, Arena.Pinned need not lock mu

	mu     sync.Mutex // also guards the fields of the pins
	pins   map[Ref]*Pin
	unused []Ref // blocks freed while pinned and now unpinned, which the arena has yet to reclaim
	closed bool
}

// Pin keeps allocation r readable until the matching Pin.Release, even if r is freed or the arena is
// closed. It returns nil for a small allocation, which shares its pages with others. It also returns
// nil if the arena maps its pages on demand (under ulimit -v or -d), because a later arena may need
// the same addresses.
func (a *Arena) Pin(r Ref) *Pin {
	if !a.isLarge(r) || a.onDemand {
		return nil
	}
	t := a.pins
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.pins[r]
	if p == nil {
		p = &Pin{table: t, ref: r, block: a.Bytes(r, a.Cap(r))}
		t.pins[r] = p
		t.size.Add(1)
	}
	p.readers++
	return p
}

// minPinned is the value length in bytes from which sending a value straight from the store (see Pin)
// is cheaper than copying it.
const minPinned = 16 << 10

// PinLong keeps allocation r readable while a connection sends the value in it (see Arena.Pin). It
// returns nil unless the value's length is between minPinned and limit bytes.
func (a *Arena) PinLong(r Ref, length, limit int) *Pin {
	if length < minPinned || length > limit {
		return nil
	}
	return a.Pin(r)
}

// Release undoes one call of Arena.Pin. Any goroutine may call it, even after the arena was closed.
func (p *Pin) Release() {
	t := p.table
	t.mu.Lock()
	defer t.mu.Unlock()
	if p.readers--; p.readers > 0 {
		return
	}
	delete(t.pins, p.ref)
	switch {
	case t.closed:
		unmap(p.block)
		occupied.Add(-int64(len(p.block)))
	case p.freed:
		t.unused = append(t.unused, p.ref)
	default:
		t.size.Add(-1)
	}
}

// Pinned reports whether a connection is still sending allocation r, which must then not be
// overwritten (see Pin).
func (a *Arena) Pinned(r Ref) bool { return a.pins.size.Load() > 0 && a.hasPin(r) }

func (a *Arena) hasPin(r Ref) bool {
	if !a.isLarge(r) {
		return false
	}
	a.pins.mu.Lock()
	defer a.pins.mu.Unlock()
	return a.pins.pins[r] != nil
}

func (a *Arena) isLarge(r Ref) bool { return a.spans[a.spans[pageOf(r)].head].kind == spanLarge }

// deferFree reports whether block r is pinned. If so, it marks the block to be freed after its last
// reader has called Release.
func (t *pinTable) deferFree(r Ref) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.pins[r]
	if p != nil {
		p.freed = true
	}
	return p != nil
}

// takeUnused removes and returns a block that was freed while pinned and has no readers left. It
// returns 0 if there is none.
func (t *pinTable) takeUnused() (r Ref) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if last := len(t.unused) - 1; last >= 0 {
		r, t.unused = t.unused[last], t.unused[:last]
		t.size.Add(-1)
	}
	return r
}

// freeUnpinned reclaims about max bytes of blocks that were freed while pinned and have no readers
// left. It reports whether more such blocks may remain.
func (a *Arena) freeUnpinned(max int) (more bool) {
	for max >= 0 {
		r := a.pins.takeUnused()
		if r == 0 {
			return false
		}
		max -= a.Cap(r)
		pages := a.spans[pageOf(r)].pages
		a.freeRun(pageOf(r), pages, pages)
	}
	return true
}

// releaseUnpinned returns the memory of pages [from, to) to the system, except for pinned blocks,
// which connections are still sending.
func (a *Arena) releaseUnpinned(from, to uint32) {
	a.pins.mu.Lock()
	defer a.pins.mu.Unlock()
	a.pins.eachGap(from, to, a.release)
}

// unmapUnpinned unmaps the given number of pages from the start of the arena. Pinned blocks, which
// connections are still sending, stay mapped until their last Release.
func (a *Arena) unmapUnpinned(pages uint32) {
	t := a.pins
	t.mu.Lock()
	defer t.mu.Unlock()
	t.eachGap(0, pages, func(p, n uint32) { unmap(a.pageBytes(p, n)) })
	for _, p := range t.pins {
		occupied.Add(int64(len(p.block)))
	}
	t.closed = true
}

// eachGap calls visit for every run of unpinned pages in [from, to). The caller holds mu.
func (t *pinTable) eachGap(from, to uint32, visit func(p, n uint32)) {
	for _, r := range slices.Sorted(maps.Keys(t.pins)) {
		if end := min(pageOf(r), to); from < end {
			visit(from, end-from)
		}
		from = max(from, pageOf(r)+pagesFor(len(t.pins[r].block)))
	}
	if from < to {
		visit(from, to-from)
	}
}
