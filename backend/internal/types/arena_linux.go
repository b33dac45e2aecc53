package types

import (
	"fmt"
	"sync"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"
)

// An arena normally reserves its whole range, which costs nothing. Under a limit on the address
// space (ulimit -v or -d) a reservation would take the addresses that Go's heap and the arena of the
// next full resync need. There the arena chooses a range far from all other mappings, and maps it
// as it fills.

const (
	maxReserve = 64 << 30 // what a Ref can reach
	minReserve = 64 << 20
	maxRanges  = 64 // places that an arena without a reservation tries

	readWrite = unix.PROT_READ | unix.PROT_WRITE
	anonymous = unix.MAP_ANON | unix.MAP_PRIVATE | unix.MAP_NORESERVE
)

var mapped atomic.Int64

// Mapped returns how many bytes of addresses all arenas of the process have made usable. It is safe
// for concurrent use.
func Mapped() int64 { return mapped.Load() }

// reserve finds addresses for the arena and its span table.
func (a *Arena) reserve() (err error) {
	if limit := addressLimit(); limit == unix.RLIM_INFINITY || !a.place(int(min(limit, maxReserve))) {
		err = a.reserveRange()
	}
	if err == nil {
		err = a.mapSpans()
	}
	if err != nil {
		a.unreserve()
		return fmt.Errorf("types: no addresses for the data, raise ulimit -v: %w", err)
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
		if a.mem, err = unix.Mmap(-1, 0, size, unix.PROT_NONE, anonymous); err == nil {
			avoidHugePages(a.mem)
			break
		}
	}
	return err
}

// landmark is an address among the mappings that the kernel places. It keeps those together.
var landmark = sync.OnceValues(func() (unsafe.Pointer, error) {
	return unix.MmapPtr(-1, 0, nil, uintptr(pageSize), unix.PROT_NONE, anonymous)
})

// place chooses a range of size bytes without reserving it. It maps the first page, which keeps
// other arenas away.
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

// avoidHugePages keeps the kernel from filling in pages that were released: the resident size must
// follow the data.
func avoidHugePages(b []byte) { _ = unix.Madvise(b, unix.MADV_NOHUGEPAGE) }

func (a *Arena) unreserve() {
	if a.onDemand {
		_ = unix.MunmapPtr(unsafe.Pointer(unsafe.SliceData(a.mem)), uintptr(a.ready)<<pageShift)
	} else {
		_ = unix.Munmap(a.mem)
	}
	_ = unix.Munmap(a.meta)
	mapped.Add(-int64(a.ready) << pageShift)
}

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

// release gives the memory of a run back; it reads as zeroes afterwards.
func (a *Arena) release(p, n uint32) {
	b := a.pageBytes(p, n)
	if unix.Madvise(b, unix.MADV_DONTNEED) != nil {
		clear(b) // locked memory cannot be returned, but it must read as zeroes
	}
}

func (a *Arena) pageBytes(p, n uint32) []byte {
	return a.mem[uint64(p)<<pageShift : uint64(p+n)<<pageShift]
}
