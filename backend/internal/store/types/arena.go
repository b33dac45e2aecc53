package types

import (
	"errors"
	"math/bits"
	"os"
	"sync/atomic"
	"unsafe"
)

// Ref identifies an allocation (a block) in an Arena by its offset from the arena's start, in units of
// 16 bytes. Its four bytes address 64 GiB, and the garbage collector need not scan it. The zero Ref is
// like a nil pointer.
type Ref uint32

// ErrNoSpace means that the address range of an arena, or the memory of the machine, is full.
// Commands turn it into Redis's OOM error.
var ErrNoSpace = errors.New("types: arena is out of space: free keys or give the process more memory")

const (
	unitShift = 4
	unit      = 1 << unitShift
)

// pageSize is 8 KiB, or the kernel's page size if that is larger, as on many arm64 machines. It must
// not be smaller than a kernel page: the kernel releases only whole pages, so releasing a smaller page
// would erase the data next to it.
var (
	pageShift = pageShiftFor(os.Getpagesize())
	pageSize  = 1 << pageShift
)

func pageShiftFor(kernelPage int) uint { return uint(bits.Len(uint(max(kernelPage, 8<<10))) - 1) }

// Arena allocates blocks of memory that the garbage collector neither scans nor counts. It owns one
// contiguous address range and commits it from the start as it fills, so a Ref is simply an offset. A
// block moves only when its owner asks for that, with Realloc or a Compactor.
//
// Blocks of up to two pages come from slabs, which are groups of pages divided into blocks of one size
// (arena_class.go). A larger block is a run of consecutive pages (arena_runs.go). The pages of a slab
// that becomes empty are freed, so they can be reused for blocks of other sizes.
//
// An Arena is not safe for concurrent use: its owner's lock guards it.
type Arena struct {
	base    unsafe.Pointer // start of mem; every Ref counts from here
	hashKey HashKey        // hash seed of all hash tables in the arena

	mem      []byte // the arena's whole address range
	spans    []span // metadata of each page, also stored outside the Go heap
	meta     []byte // the mapped memory in which the spans slice is stored
	onDemand bool   // mem is not reserved in advance: only the first a.ready pages are mapped

	top    uint32 // number of pages, from the start, that have ever been allocated
	ready  uint32 // number of pages, from the start, that are readable and writable
	backed uint32 // number of pages, from the start, beyond which grow has not called populate
	limit  uint32 // total number of pages in mem

	partial [numClasses]uint32 // per size class, the head of the list of slabs that have a free block
	holes   [numClasses]int    // per size class, the number of free blocks in all slabs
	dirty   runBins            // free page ranges that may still occupy physical memory
	clean   runBins            // free page ranges whose memory was returned to the system

	doomed []Ref // very large blocks queued by Free; FreeStep releases their pages gradually, last page first

	shared sharing   // tracks the allocations that a running snapshot has not read yet
	pins   *pinTable // allocations that must stay unchanged because a connection is still sending them
	churn  churn

	tableLimit int64 // allocated bytes above which hash tables avoid growing; 0 means no limit
	allocated  int64 // capacity of all allocated blocks in bytes
	dirtyPages int   // free pages that may occupy memory
	cleanPages int   // free pages that occupy no physical memory
	counted    int64 // this arena's contribution, in bytes, to the process-wide total that Occupied returns
}

// occupied is the resident memory of all arenas of the process, in bytes. Each arena updates it only
// after changing by countStep bytes, so it is approximate.
var occupied atomic.Int64

const countStep = 256 << 10

// Occupied estimates how many bytes of the machine's memory all arenas of the process occupy. It is
// safe for concurrent use.
func Occupied() int64 { return occupied.Load() }

// count updates this arena's share of the process-wide memory total that Occupied returns. It does so
// only if the arena's resident memory has changed by at least countStep bytes since the last update.
// It is called whenever the number of resident pages changes.
func (a *Arena) count() {
	if now := max(a.Resident(), 0); now-a.counted >= countStep || a.counted-now >= countStep {
		occupied.Add(now - a.counted)
		a.counted = now
	}
}

// span is the metadata of one page. The span of the first page in a run (a range of consecutive pages)
// describes the whole run. The head field is valid for every page of a slab, but only for the first
// and last page of other runs.
type span struct {
	head  uint32 // number of the first page in the range of consecutive pages that this page belongs to
	pages uint32 // length of the page range, in pages; set only in the metadata of the range's first page
	next  uint32 // next and prev link the page range into a list, by the first page numbers of its neighbours
	prev  uint32
	free  Ref    // for a slab, the head of its list of freed blocks
	dirty uint32 // for a free page range, how many of its pages may still occupy physical memory
	used  uint16 // for a slab, the number of blocks in use
	fresh uint16 // for a slab, the index of the first block that was never allocated
	class uint8
	kind  spanKind
}

type spanKind uint8

const (
	spanFree spanKind = iota
	spanSlab
	spanLarge
)

// NewArena returns an arena of up to 64 GiB, which occupies no physical memory yet. k is the hash seed
// of every Dict in the arena. NewArena fails if it cannot obtain address space.
func NewArena(k HashKey) (*Arena, error) {
	a := &Arena{hashKey: k, pins: &pinTable{pins: map[Ref]*Pin{}}}
	if err := a.reserve(); err != nil {
		return nil, err
	}
	// Page 0 is never used, so that no allocation has address 0, which serves as the nil Ref.
	a.spans[0] = span{pages: 1, kind: spanLarge}
	a.top = 1
	return a, nil
}

// Close returns all memory to the system. Afterwards, using any address (Ref) or byte slice from the
// arena crashes the process. Only allocations that are pinned because a connection is still sending
// them stay readable (see Pin).
func (a *Arena) Close() {
	if a.base != nil {
		a.unreserve()
		occupied.Add(-a.counted)
		*a = Arena{}
	}
}

// CloseStep closes the arena gradually, because the kernel needs about 7 ms to reclaim 100 MiB. Each
// call returns about max bytes to the system, and reports whether the arena is now fully closed. After
// the first call, only CloseStep or Close may be called.
func (a *Arena) CloseStep(max int) (closed bool) {
	n := uint32(min(max>>pageShift+1, int(a.top)))
	a.releaseUnpinned(a.top-n, a.top)
	a.allocated = min(a.allocated, int64(a.top-n)<<pageShift)
	if a.top -= n; a.top > 0 {
		a.count()
		return false
	}
	a.Close()
	return true
}

// Alloc returns a block of at least n bytes, or 0 if there is no space left. The content of the block
// is arbitrary.
func (a *Arena) Alloc(n int) Ref {
	if n <= maxSmall {
		return a.allocSmall(classOf(n))
	}
	return a.allocLarge(n, false)
}

// AllocZero is like Alloc for a block of zeroes. For a large block that is much cheaper than clearing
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

// Free frees block r, and does nothing if r is 0. A very large block is only queued, and counts as
// allocated until FreeStep has released it.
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
	if a.pins.deferFree(r) {
		a.allocated -= int64(a.Cap(r))
		return
	}
	if a.spans[p].pages > pagesFor(freeAtOnce) {
		a.doomed = append(a.doomed, r)
		return
	}
	a.allocated -= int64(a.spans[p].pages) << pageShift
	a.freeRun(p, a.spans[p].pages, a.spans[p].pages)
}

// freeAtOnce is the size in bytes of the largest block that Free releases immediately. Larger blocks
// are released in steps, because the kernel needs about 70 µs to reclaim a megabyte.
const freeAtOnce = 8 << 20

// FreeStep releases about max bytes of the blocks that Free has queued, and reports whether any
// remain. Very large blocks count as allocated until FreeStep has released them.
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
	return a.freeUnpinned(max) || len(a.doomed) > 0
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

// Realloc resizes allocation r to hold n bytes, preserves its bytes [0:used], and returns its address.
// The allocation stays in place if n bytes fit and fill at least half of it. Otherwise it may move,
// which invalidates r. If the arena is out of memory, Realloc returns 0 and r stays valid.
func (a *Arena) Realloc(r Ref, used, n int) Ref {
	if r == 0 {
		return a.Alloc(n)
	}
	c := a.Cap(r)
	if n <= c && (n >= c/2 || c == unit) {
		return r
	}
	if c > maxSmall && n > maxSmall && !a.Pinned(r) && a.resizeLarge(uint32(pageOf(r)), pagesFor(n)) {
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

// SetHashKey replaces the hash seed of all hash tables in the arena. The tables must be empty.
func (a *Arena) SetHashKey(k HashKey) { a.hashKey = k }

// SetTableLimit sets a soft limit on the arena's allocated bytes. A hash table whose growth would
// exceed the limit grows only once its load factor is above 1.618. 0 means no limit.
func (a *Arena) SetTableLimit(bytes int64) { a.tableLimit = bytes }

// TableLimit returns the number of allocated bytes above which the arena's hash tables avoid growing.
// 0 means no limit.
func (a *Arena) TableLimit() int64 { return a.tableLimit }

// Allocated returns the total capacity of all allocated blocks in bytes. This is approximately
// used_memory_dataset in INFO.
func (a *Arena) Allocated() int64 { return a.allocated }

// Active returns the total size, in bytes, of the pages that are in use for allocations, including the
// unused space within those pages.
func (a *Arena) Active() int64 {
	return (int64(a.top) - int64(a.dirtyPages) - int64(a.cleanPages)) << pageShift
}

// Fragmented returns how many bytes of pages defragmentation would free by packing the small
// allocations of each size together.
func (a *Arena) Fragmented() int64 {
	pages := 0
	for c, cl := range classes {
		pages += a.holes[c] / int(cl.count) * int(cl.pages)
	}
	return int64(pages) << pageShift
}

// Spare returns the size of the free pages that are kept for reuse, which Trim would release.
func (a *Arena) Spare() int64 { return int64(a.dirtyPages) << pageShift }

// Classes calls visit for each size class of small blocks that is in use. It passes the block size,
// the number of slabs, and the numbers of all blocks and of allocated blocks in those slabs.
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
