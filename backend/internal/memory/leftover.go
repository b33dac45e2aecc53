package memory

import (
	"time"

	"holdfast/backend/netio/bufpool"
)

// leftover decides when to force a garbage collection in a heap that does not grow. The runtime
// collects only when the heap has doubled, or after two minutes.
type leftover struct {
	cycles int64         // number of garbage collections that had run at the last call of Tidy
	free   int64         // free pages at the last check, in bytes
	found  int64         // heap bytes in use after the last forced collection
	held   int64         // peak of the heap bytes known to be in use (such as client buffers) since the last forced collection
	since  time.Time     // time of the last forced collection
	wait   time.Duration // minimum interval before the next forced collection
}

// Thresholds for collections.
const (
	little  = 16 << 20 // minimum amount of garbage, in bytes, that is worth a collection
	minWait = time.Second
	maxWait = 2 * time.Minute
)

// Tidy collects the garbage left by large replies and values, and returns free pages to the operating
// system. held is the number of heap bytes that the caller knows to be in use, such as client buffers;
// a large drop indicates garbage. Tidy should be called every second.
func (g *Guard) Tidy(held int64) {
	held += int64(bufpool.Idle()) // count idle pooled buffers too, since they become garbage when the pool shrinks
	h := readHeap()
	if g.leftover.due(h, held, time.Now()) {
		g.collect(false)
		h = readHeap()
		g.leftover.collected(h, held, time.Now())
	}
	if idle := g.leftover.idle(h); idle > 0 {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.giveBack(idle)
	}
}

// due reports whether it is time to collect garbage.
func (o *leftover) due(h *heap, held int64, now time.Time) bool {
	byItself := h.cycles != o.cycles
	o.cycles, o.held = h.cycles, max(o.held, held)
	if h.used() < little {
		o.wait = minWait
	}
	if h.used() > o.found+o.found/2+little || o.held-held > little {
		o.wait = minWait
	}
	return h.used() >= little && !byItself && now.Sub(o.since) >= o.wait
}

// collected records a forced garbage collection and doubles the interval before the next, up to
// maxWait. The method due resets the interval when it sees signs of new garbage.
func (o *leftover) collected(h *heap, held int64, now time.Time) {
	o.cycles, o.found, o.held, o.since = h.cycles, h.used(), held, now
	o.wait = min(2*o.wait, maxWait)
}

// idle returns how many bytes of free heap memory can be returned to the operating system. It takes
// the smaller of the free amounts at this call and at the previous call, and subtracts a reserve.
func (o *leftover) idle(h *heap) int64 {
	free := min(o.free, h.free)
	o.free = h.free
	return free - max(little/4, h.used()/8)
}
