package memory

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
	"time"

	"holdfast/backend/netio/bufpool"
)

// heap holds the Go runtime's memory statistics, in bytes.
type heap struct {
	mapped int64 // all pages that may occupy memory
	free   int64 // the part of mapped that holds no objects
	live   int64 // bytes of the objects that survived the last garbage collection
	cycles int64 // collections so far

	allocated int64 // total allocated since the process started
	addresses int64 // address space in use, including pages returned to the operating system
}

// used returns the size of all objects, including those that nothing refers to any more.
func (h *heap) used() int64 { return h.mapped - h.free }

func readHeap() *heap {
	s := [...]metrics.Sample{
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/gc/heap/live:bytes"},
		{Name: "/gc/cycles/total:gc-cycles"},
		{Name: "/gc/heap/allocs:bytes"},
	}
	metrics.Read(s[:])
	value := func(i int) int64 { return int64(s[i].Value.Uint64()) }
	return &heap{mapped: value(0) - value(1), free: value(2), live: value(3), cycles: value(4), allocated: value(5), addresses: value(0)}
}

// preset is the memory limit that the environment gives the collector (GOMEMLIMIT).
var preset = debug.SetMemoryLimit(-1)

// limitCollector sets the Go runtime's memory limit, so that garbage is collected before the process
// exceeds its memory budget. The limit is that budget minus the reserve and minus the memory used
// outside the Go heap.
func (g *Guard) limitCollector() {
	l, h := g.limits.Load(), readHeap()
	// Keep the limit well above the live heap. Otherwise the garbage collector would run constantly
	// and free nothing.
	least := h.live + h.live/4 + l.Everyday()/2
	debug.SetMemoryLimit(min(max(l.Budget-l.Reserved()-g.outside(), least), preset))
}

// paceCollector lets a small heap grow to about 20 MiB before it is collected. Requests
// and scripts fill a small heap with garbage many times a second, and a collection has a fixed
// cost. If the environment sets GOGC, that value stays.
func (g *Guard) paceCollector() {
	const goal, usual, rare = 20 << 20, 100, 400
	pace := min(max(int(goal/max(readHeap().live, 1)-1)*100, usual), rare)
	if os.Getenv("GOGC") == "" && int64(pace) != g.pace.Swap(int64(pace)) {
		debug.SetGCPercent(pace)
	}
}

// Close restores the Go runtime's original memory limit, which the Guard no longer keeps up to date,
// and closes the kernel files.
func (g *Guard) Close() {
	debug.SetMemoryLimit(preset)
	g.system.Close()
}

// Dropped notes that a large object has just become garbage. The next check that finds too little free
// memory then forces a garbage collection, regardless of the rate limits.
func (g *Guard) Dropped() { g.dropped.Store(true) }

// Rate limits for forced garbage collections. Without them, a client that repeatedly requests too much
// memory would stall all others.
const (
	collectAfter = 16 << 20        // bytes that must be allocated after one forced garbage collection before the next is allowed
	collectBurst = time.Second / 2 // time that forced collections may take in a burst; in the long run they are limited to 20% of the time
	collectEvery = time.Second     // after this time a collection is allowed, however little was allocated
)

// collect forces a garbage collection if there probably is garbage and the rate limits allow it. If
// drain is true, it first empties the buffer pool.
func (g *Guard) collect(drain bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	began, allocated := time.Now(), readHeap().allocated
	rested := began.Sub(g.collected)
	spent := max(g.spent-rested/5, 0)
	if drain && bufpool.Drain() > 0 && spent <= collectBurst {
		g.Dropped()
	}
	if !g.dropped.Swap(false) && rested < collectEvery && (allocated-g.allocated < collectAfter || spent > collectBurst) {
		return
	}
	runtime.GC()
	g.collected, g.allocated = time.Now(), allocated
	g.spent = spent + g.collected.Sub(began)
}

// step is the maximum number of bytes of free heap that are returned to the operating system at a
// time. It is small because no garbage collection can start while pages are being returned, and a
// collection that is waiting to start stalls all goroutines.
const step = 8 << 20

// block is the dummy object that giveBack allocates. It is large enough that the runtime takes it
// directly from the page allocator.
type block [64 << 10]byte

// last holds the dummy object of giveBack, so that the compiler cannot optimize the allocation away.
var last atomic.Pointer[block]

// giveBack returns the given amount of free heap pages to the operating system. The runtime releases
// pages when an allocation hits the memory limit, so giveBack temporarily lowers the limit and
// allocates a dummy object. The caller holds mu.
func (g *Guard) giveBack(bytes int64) {
	defer g.limitCollector()
	defer last.Store(nil)
	for bytes > 0 {
		before := readHeap().mapped
		debug.SetMemoryLimit(before - min(bytes, step))
		last.Store(new(block))
		given := before - readHeap().mapped
		if given <= 0 { // the runtime's scavenger has hit its CPU limit
			return
		}
		bytes -= given
	}
}
