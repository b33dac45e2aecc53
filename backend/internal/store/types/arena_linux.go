package types

import (
	"fmt"
	"sync"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"
)

// An arena normally reserves its whole address range in advance, which costs no memory. Under a limit
// on the address space (ulimit -v or -d), that would leave too little for Go's heap and for the second
// arena that a full resync needs. In that case the arena picks an unreserved range far from all other
// mappings, and maps pages as it needs them.

const (
	maxReserve = 64 << 30 // maximum size of an arena in bytes: the most that a Ref (an address within the arena) can reach
	minReserve = 64 << 20
	maxRanges  = 64 // bounds the candidate address ranges that Arena.place tries

	readWrite = unix.PROT_READ | unix.PROT_WRITE
	anonymous = unix.MAP_ANON | unix.MAP_PRIVATE | unix.MAP_NORESERVE
)

var mapped atomic.Int64

// Mapped returns how many bytes all arenas of the process have mapped as readable and writable. It is
// safe for concurrent use.
func Mapped() int64 { return mapped.Load() }

// reserve obtains address space for the arena and for its per-page metadata.
func (a *Arena) reserve() (err error) {
	if limit := addressLimit(); limit == unix.RLIM_INFINITY || !a.place(int(min(limit, maxReserve))) {
		err = a.reserveRange()
	}
	if err == nil {
		err = a.mapSpans()
	}
	if err != nil {
		a.unreserve()
		return fmt.Errorf("types: cannot reserve address space for the data, raise ulimit -v: %w", err)
	}
	return nil
}

// addressLimit returns how many bytes the process may map.
func addressLimit() uint64 {
	least := uint64(unix.RLIM_INFINITY)
	for _, resource := range []int{unix.RLIMIT_AS, unix.RLIMIT_DATA} {
		var limit unix.Rlimit
		if unix.Getrlimit(resource, &limit) == nil {
			least = min(least, limit.Cur)
		}
	}
	return least
}

// reserveRange reserves the largest range that the system grants.
func (a *Arena) reserveRange() (err error) {
	for size := maxReserve; size >= minReserve; size /= 2 {
		var start unsafe.Pointer
		if start, err = unix.MmapPtr(-1, 0, nil, uintptr(size), unix.PROT_NONE, anonymous); err == nil {
			a.mem = unsafe.Slice((*byte)(start), size)
			avoidHugePages(a.mem)
			break
		}
	}
	return err
}

// landmark returns the address of a one-page mapping, which shows where the kernel places mappings by
// default.
var landmark = sync.OnceValues(func() (unsafe.Pointer, error) {
	return unix.MmapPtr(-1, 0, nil, uintptr(pageSize), unix.PROT_NONE, anonymous)
})

// place chooses an address range of size bytes for the arena without reserving it, and reports whether
// it found one. It maps only the first page, so that no other arena chooses the same range.
func (a *Arena) place(size int) bool {
	near, err := landmark()
	a.onDemand = true
	for i := 2; err == nil && i < maxRanges && uintptr(i)*maxReserve < uintptr(near); i++ {
		a.mem = unsafe.Slice((*byte)(unsafe.Add(near, -i*maxReserve)), size)
		if a.commit(0, 1) == nil {
			a.ready = 1
			return true
		}
	}
	a.mem, a.onDemand = nil, false
	return false
}

func (a *Arena) mapSpans() (err error) {
	pages := len(a.mem) >> pageShift
	if a.meta, err = unix.Mmap(-1, 0, pages*int(unsafe.Sizeof(span{})), readWrite, anonymous); err != nil {
		return err
	}
	avoidHugePages(a.meta)
	a.base, a.limit = unsafe.Pointer(unsafe.SliceData(a.mem)), uint32(pages)
	a.spans = unsafe.Slice((*span)(unsafe.Pointer(unsafe.SliceData(a.meta))), pages)
	return nil
}

// avoidHugePages disables transparent huge pages for b. The kernel could otherwise repopulate released
// pages, and the resident size would not shrink with the data.
func avoidHugePages(b []byte) { _ = unix.Madvise(b, unix.MADV_NOHUGEPAGE) }

func (a *Arena) unreserve() {
	if a.onDemand {
		unmap(a.pageBytes(0, a.ready))
	} else {
		a.unmapUnpinned(pagesFor(len(a.mem)))
	}
	_ = unix.Munmap(a.meta)
	mapped.Add(-int64(a.ready) << pageShift)
}

func unmap(b []byte) { _ = unix.MunmapPtr(unsafe.Pointer(unsafe.SliceData(b)), uintptr(len(b))) }

// commit makes pages [from, to) usable.
func (a *Arena) commit(from, to uint32) (err error) {
	b := a.pageBytes(from, to-from)
	if a.onDemand {
		err = mapAt(b)
	} else {
		err = unix.Mprotect(b, readWrite)
	}
	if err == nil {
		mapped.Add(int64(len(b)))
	}
	return err
}

// mapAt maps memory at the addresses of b, unless any of them is in use.
func mapAt(b []byte) error {
	want := unsafe.Pointer(unsafe.SliceData(b))
	got, err := unix.MmapPtr(-1, 0, want, uintptr(len(b)), readWrite, anonymous)
	if err != nil {
		return err
	}
	if got != want {
		_ = unix.MunmapPtr(got, uintptr(len(b)))
		return unix.EEXIST
	}
	avoidHugePages(b)
	return nil
}

// populate backs n pages, starting at page p, with memory. If that fails, as before Linux 5.14, their first use does it.
func (a *Arena) populate(p, n uint32) { _ = unix.Madvise(a.pageBytes(p, n), unix.MADV_POPULATE_WRITE) }

// release returns the memory of n pages, starting at page p, to the system. The pages read as zeroes
// afterwards.
func (a *Arena) release(p, n uint32) {
	b := a.pageBytes(p, n)
	if unix.Madvise(b, unix.MADV_DONTNEED) != nil {
		clear(b) // locked memory cannot be returned, but it must read as zeroes
	}
}

func (a *Arena) pageBytes(p, n uint32) []byte {
	return a.mem[uint64(p)<<pageShift : uint64(p+n)<<pageShift]
}
