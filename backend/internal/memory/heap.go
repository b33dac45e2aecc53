package memory

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
	"time"
)

// heap has what Go's runtime has taken from the system, in bytes.
type heap struct {
	mapped int64 // all pages that may occupy memory
	free   int64 // pages among them without objects
	live   int64 // size of the objects that the last collection has left
	cycles int64 // collections so far

	allocated int64 // since the process began
	addresses int64 // all pages, including those that were returned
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

// limitCollector lets Go's heap grow into the memory that the rest of the process leaves, and makes
// the collector run before that is full.
func (g *Guard) limitCollector() {
	l, h := g.limits.Load(), readHeap()
	// With a lower limit the collector would run all the time and find nothing.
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

// Close restores the collector's original limit, because nobody updates the limit any more.
func (g *Guard) Close() {
	debug.SetMemoryLimit(preset)
	g.system.Close()
}

// Dropped notes that something large has just become garbage. The next caller that finds too little
// room collects it.
func (g *Guard) Dropped() { g.dropped.Store(true) }

// Limits for collections on demand. Without them, a client that asks for too much again and again would
// hold up all others.
const (
	collectAfter = 16 << 20        // bytes allocated since the last one
	collectBurst = time.Second / 2 // time for them in a row; in the long run they may take a fifth of the time
	collectEvery = time.Second     // after this time one is allowed however little was allocated
)

// collect collects garbage if there probably is some.
func (g *Guard) collect() {
	g.mu.Lock()
	defer g.mu.Unlock()
	began, allocated := time.Now(), readHeap().allocated
	rested := began.Sub(g.collected)
	spent := max(g.spent-rested/5, 0)
	if !g.dropped.Swap(false) && rested < collectEvery && (allocated-g.allocated < collectAfter || spent > collectBurst) {
		return
	}
	runtime.GC()
	g.collected, g.allocated = time.Now(), allocated
	g.spent = spent + g.collected.Sub(began)
}

// step is how many bytes are returned to the system at a time. Meanwhile no collection can begin,
// and all goroutines would have to wait for it.
const step = 8 << 20

// block is so large that the runtime takes it directly from pages.
type block [64 << 10]byte

// last keeps the compiler from removing the allocation.
var last atomic.Pointer[block]

// giveBack returns free pages of Go's heap to the system. The runtime does that in an allocation
// that meets the memory limit. The caller holds mu.
func (g *Guard) giveBack(bytes int64) {
	defer g.limitCollector()
	defer last.Store(nil)
	for bytes > 0 {
		before := readHeap().mapped
		debug.SetMemoryLimit(before - min(bytes, step))
		last.Store(new(block))
		given := before - readHeap().mapped
		if given <= 0 { // the runtime has used too much time for that already
			return
		}
		bytes -= given
	}
}
