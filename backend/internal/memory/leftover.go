package memory

import "time"

// leftover decides when to look for garbage in a heap that does not grow. The runtime collects only
// when the heap has doubled, or after two minutes.
type leftover struct {
	cycles int64         // number of collections at the last look
	free   int64         // free pages at the last look, in bytes
	found  int64         // bytes that its last collection has left
	held   int64         // most bytes known to be in use since then
	since  time.Time     // time of its last collection
	wait   time.Duration // time until the next one is worthwhile
}

// Thresholds for collections.
const (
	little  = 16 << 20 // less garbage in bytes is not worth a collection
	minWait = time.Second
	maxWait = 2 * time.Minute
)

// Tidy collects garbage that large replies and values have left, and returns free pages to the
// system. held is how many bytes the caller knows to be in use, for clients for example: when it
// falls much, there is garbage. The caller calls Tidy every second.
func (g *Guard) Tidy(held int64) {
	h := readHeap()
	if g.leftover.due(h, held, time.Now()) {
		g.collect()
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

// collected notes a collection. The next one waits twice as long, unless due finds new garbage.
func (o *leftover) collected(h *heap, held int64, now time.Time) {
	o.cycles, o.found, o.held, o.since = h.cycles, h.used(), held, now
	o.wait = min(2*o.wait, maxWait)
}

// idle returns how many bytes of free pages were free a second ago too and will probably not be
// needed.
func (o *leftover) idle(h *heap) int64 {
	free := min(o.free, h.free)
	o.free = h.free
	return free - max(little/4, h.used()/8)
}
