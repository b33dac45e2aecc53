package types

import (
	"errors"
	"math/bits"
	"os"
	"sync/atomic"
	"unsafe"
)

// Ref names a block of an Arena by its distance from the arena's start, in units of 16 bytes. Four
// bytes reach 64 GiB, and the garbage collector need not scan them. The zero Ref is no block.
type Ref uint32

// ErrNoSpace means that the address range of an arena, or the memory of the machine, is full.
// Commands turn it into Redis's OOM error.
var ErrNoSpace = errors.New("types: arena is out of space: free keys or give the process more memory")

const (
	unitShift = 4
	unit      = 1 << unitShift
)

// A page of an arena has 8 KiB, or the size of the kernel's pages if they are larger, as on many
// arm64 machines. The kernel releases whole pages only: releasing a part of one would erase the
// blocks in the rest of it.
var (
	pageShift = pageShiftFor(os.Getpagesize())
	pageSize  = 1 << pageShift
)

func pageShiftFor(kernelPage int) uint { return uint(bits.Len(uint(max(kernelPage, 8<<10))) - 1) }

// Arena allocates blocks of memory that the garbage collector neither scans nor counts. It has one
// range of addresses and makes it usable from its start on as it fills. So a Ref is an offset. A
// block moves only when its owner asks for that, with Realloc or a Compactor.
//
// Blocks of up to two pages come from slabs of equal blocks (arena_class.go). Larger ones are runs
// of pages (arena_runs.go). A slab of small blocks that becomes empty returns its pages, so memory
// can be reused for blocks of other sizes.
//
// An Arena is not safe for concurrent use: its owner's lock guards it.
type Arena struct {
	base    unsafe.Pointer // start of mem; every Ref counts from here
	hashKey HashKey        // of all tables in the arena

	mem      []byte // the whole range
	spans    []span // one per page, outside the heap as well
	meta     []byte // what spans lies in
	onDemand bool   // mem is not reserved: only the pages below ready are mapped

	top   uint32 // pages below it were allocated at least once
	ready uint32 // pages below it are readable and writable
	limit uint32 // pages in the range

	partial [numClasses]uint32 // first slab with a free block, by class
	holes   [numClasses]int    // free blocks in those slabs, by class
	dirty   runBins            // free runs that still occupy memory
	clean   runBins            // free runs without memory of the system

	doomed []Ref // large blocks that are freed page by page, from the end

	shared sharing // blocks that a snapshot still has to read

	tableLimit int64 // tables do not grow while more bytes are allocated; 0: no limit
	allocated  int64 // capacity of all allocated blocks in bytes
	dirtyPages int   // free pages that may occupy memory
	cleanPages int   // all other free pages
	counted    int64 // bytes of this arena in occupied
}

// occupied is how many bytes all arenas of the process occupy. Each arena may be wrong by
// countStep.
var occupied atomic.Int64

const countStep = 256 << 10

// Occupied estimates how many bytes of the machine's memory all arenas of the process occupy. It is
// safe for concurrent use.
func Occupied() int64 { return occupied.Load() }

// count updates occupied. It is called after every change of the number of pages.
func (a *Arena) count() {
	if now := max(a.Resident(), 0); now-a.counted >= countStep || a.counted-now >= countStep {
		occupied.Add(now - a.counted)
		a.counted = now
	}
}

// span describes the run of pages that starts at its page. Inside a slab every
// page's head names the first one; of other runs only the first and last do.
type span struct {
	head  uint32 // first page of the run
	pages uint32 // length of the run, kept at its head
	next  uint32 // neighbours in a list of slabs or of free runs
	prev  uint32
	free  Ref    // slab: first block that was freed
	dirty uint32 // free run: how many of its pages may occupy memory
	used  uint16 // slab: number of allocated blocks
	fresh uint16 // slab: blocks from here on were never allocated
	class uint8
	kind  spanKind
}

type spanKind uint8

const (
	spanFree spanKind = iota
	spanSlab
	spanLarge
)

// NewArena returns an arena of up to 64 GiB, which occupies no memory yet. Every Dict in it uses
// the key k. It fails if the system has no addresses for it.
func NewArena(k HashKey) (*Arena, error) {
	a := &Arena{hashKey: k}
	if err := a.reserve(); err != nil {
		return nil, err
	}
	// Page 0 is never used, so that no block has Ref 0.
	a.spans[0] = span{pages: 1, kind: spanLarge}
	a.top = 1
	return a, nil
}

// Close returns all memory to the system. Every Ref and every byte slice into the arena is invalid
// from then on: using one kills the process.
func (a *Arena) Close() {
	if a.base != nil {
		a.unreserve()
		occupied.Add(-a.counted)
		*a = Arena{}
	}
}

// CloseStep is Close in steps. It returns up to max bytes of memory to the system, which takes the
// system some 7 ms for 100 MiB, and reports whether the arena is closed. After the first call the
// arena must not be used any more.
func (a *Arena) CloseStep(max int) (closed bool) {
	n := uint32(min(max>>pageShift+1, int(a.top)))
	a.release(a.top-n, n)
	a.allocated = min(a.allocated, int64(a.top-n)<<pageShift)
	if a.top -= n; a.top > 0 {
		a.count()
		return false
	}
	a.Close()
	return true
}

// Alloc returns a block of at least n bytes, 0 if there is no space left. The content of the block
// is arbitrary.
func (a *Arena) Alloc(n int) Ref {
	if n <= maxSmall {
		return a.allocSmall(classOf(n))
	}
	return a.allocLarge(n, false)
}

// AllocZero is Alloc for a block of zeroes. For a large block that is much cheaper than clearing
// it: AllocZero prefers pages that the system clears when they are first used.
func (a *Arena) AllocZero(n int) Ref {
	if n > maxSmall {
		return a.allocLarge(n, true)
	}
	r := a.allocSmall(classOf(n))
	if r != 0 {
		clear(a.Bytes(r, n))
	}
	return r
}

// Free frees a block. A very large one counts as allocated until FreeStep has freed it. Free does
// nothing for 0.
func (a *Arena) Free(r Ref) {
	if r == 0 {
		return
	}
	if a.Shared(r) {
		a.leave(r)
		return
	}
	p := a.spans[pageOf(r)].head
	if a.spans[p].kind == spanSlab {
		a.freeSmall(p, r)
		return
	}
	if a.spans[p].pages > pagesFor(freeAtOnce) {
		a.doomed = append(a.doomed, r)
		return
	}
	a.allocated -= int64(a.spans[p].pages) << pageShift
	a.freeRun(p, a.spans[p].pages, a.spans[p].pages)
}

// freeAtOnce is the longest block, in bytes, that Free frees at once. The system needs some 70 µs
// to take back a megabyte.
const freeAtOnce = 8 << 20

// FreeStep frees about max bytes of the blocks that Free has left for later, and reports whether
// there are more. Until then they count as allocated.
func (a *Arena) FreeStep(max int) (more bool) {
	for left := uint32(max>>pageShift + 1); len(a.doomed) > 0 && left > 0; {
		last := len(a.doomed) - 1
		p := pageOf(a.doomed[last])
		have := a.spans[p].pages
		if n := min(left, pagesFor(freeAtOnce)); n < have {
			a.resizeLarge(p, have-n)
			left -= n
			continue
		}
		a.doomed = a.doomed[:last]
		a.allocated -= int64(have) << pageShift
		a.freeRun(p, have, have)
		left -= min(have, left)
	}
	return len(a.doomed) > 0
}

// Bytes returns the first n bytes of block r. Their capacity ends there, so that an append never
// reaches a neighbour. They are valid until r is freed or moved.
func (a *Arena) Bytes(r Ref, n int) []byte {
	return unsafe.Slice((*byte)(a.ptr(r)), n)
}

// Cap returns the capacity of block r in bytes.
func (a *Arena) Cap(r Ref) int {
	s := &a.spans[a.spans[pageOf(r)].head]
	if s.kind == spanSlab {
		return int(classes[s.class].size)
	}
	return int(s.pages) << pageShift
}

// Realloc changes block r so that it holds n bytes, and keeps its first used bytes. The block stays
// in place if n bytes fit and it wastes less than half. Otherwise it moves, and r becomes invalid.
// If there is no space, Realloc returns 0 and r stays valid.
func (a *Arena) Realloc(r Ref, used, n int) Ref {
	if r == 0 {
		return a.Alloc(n)
	}
	c := a.Cap(r)
	if n <= c && (n >= c/2 || c == unit) {
		return r
	}
	if c > maxSmall && n > maxSmall && a.resizeLarge(uint32(pageOf(r)), pagesFor(n)) {
		return r
	}
	moved := a.Alloc(n)
	if moved == 0 {
		if n <= c {
			return r
		}
		return 0
	}
	keep := min(used, n, c)
	copy(a.Bytes(moved, keep), a.Bytes(r, keep))
	a.Free(r)
	return moved
}

// SetHashKey replaces the key of all tables in the arena, which must have no entries.
func (a *Arena) SetHashKey(k HashKey) { a.hashKey = k }

// SetTableLimit sets the number of allocated bytes above which the tables of dictionaries do not
// grow, unless they are too full; 0: no limit.
func (a *Arena) SetTableLimit(bytes int64) { a.tableLimit = bytes }

// TableLimit returns the value of SetTableLimit.
func (a *Arena) TableLimit() int64 { return a.tableLimit }

// Allocated returns the capacity of all allocated blocks in bytes. INFO prints about that as
// used_memory_dataset.
func (a *Arena) Allocated() int64 { return a.allocated }

// Active returns the size of all pages that have blocks, in bytes.
func (a *Arena) Active() int64 {
	return (int64(a.top) - int64(a.dirtyPages) - int64(a.cleanPages)) << pageShift
}

// Fragmented returns how many bytes of pages a Compactor would free by filling the holes in slabs.
func (a *Arena) Fragmented() int64 {
	pages := 0
	for c, cl := range classes {
		pages += a.holes[c] / int(cl.count) * int(cl.pages)
	}
	return int64(pages) << pageShift
}

// Spare returns the size of the free pages that are kept for reuse, which Trim would release.
func (a *Arena) Spare() int64 { return int64(a.dirtyPages) << pageShift }

// Classes calls visit for every size of small blocks, with the number of its slabs, of the blocks
// in them, and of the allocated ones.
func (a *Arena) Classes(visit func(size, slabs, blocks, used int)) {
	var slabs, used [numClasses]int
	for p := uint32(1); p < a.top; p += a.spans[p].pages {
		if s := &a.spans[p]; s.kind == spanSlab {
			slabs[s.class]++
			used[s.class] += int(s.used)
		}
	}
	for c, n := range slabs {
		if n > 0 {
			visit(int(classes[c].size), n, n*int(classes[c].count), used[c])
		}
	}
}

// Resident estimates how many bytes of the machine's memory the arena occupies: pages in use, free
// pages that are not returned yet, and its own tables.
func (a *Arena) Resident() int64 {
	pages := int64(a.top) - int64(a.cleanPages)
	return pages<<pageShift + int64(a.top)*int64(unsafe.Sizeof(span{}))
}

func (a *Arena) ptr(r Ref) unsafe.Pointer {
	return unsafe.Add(a.base, uintptr(r)<<unitShift)
}

func pageOf(r Ref) uint32   { return uint32(r >> (pageShift - unitShift)) }
func pageRef(p uint32) Ref  { return Ref(p << (pageShift - unitShift)) }
func pagesFor(n int) uint32 { return uint32((n + pageSize - 1) >> pageShift) }
