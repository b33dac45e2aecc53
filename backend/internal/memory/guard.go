package memory

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// Guard knows how much more memory the process may take. It is safe for concurrent use.
type Guard struct {
	system  *System
	outside func() int64 // bytes that the process occupies outside of Go's heap
	limits  atomic.Pointer[Limits]

	dropped atomic.Bool  // see Dropped
	pace    atomic.Int64 // GOGC that the Guard has set, per cent; 0: none

	mu        sync.Mutex    // guards the fields below; held while memory is returned to the system
	collected time.Time     // time of the last collection on demand
	allocated int64         // heap.allocated at that time
	spent     time.Duration // time spent on collections on demand, less a fifth of the time since

	leftover leftover // only Tidy uses it
}

// Limits are the figures that Refresh has found, in bytes.
type Limits struct {
	Most   int64  // the most that the process may ever use
	Source string // the file with that limit
	Budget int64  // the part of Most that other processes under the same limit leave

	addresses int64 // that the data and Go's heap may map together; 0: no limit
}

// Reserved returns how much the process never uses, because the kernel counts more than the process
// knows of, such as page tables and the buffers of sockets.
func (l Limits) Reserved() int64 { return min(l.Budget/16, 256<<20) }

// Everyday returns how much stays free when somebody asks for much. It is for ordinary commands,
// for replicas and snapshots, and for garbage that is not collected yet.
func (l Limits) Everyday() int64 { return min(l.Budget/8, 512<<20) }

// NewGuard returns the Guard of the process. outside returns how many bytes the process occupies
// outside of Go's heap.
func NewGuard(system *System, outside func() int64) *Guard {
	g := &Guard{system: system, outside: outside}
	g.Refresh()
	return g
}

// Refresh reads the limits and the use of other processes. The caller calls it every second,
// because limits can change and other processes grow.
func (g *Guard) Refresh() {
	const unlimited = 1 << 60 // stands for an unknown limit; the sums below must not overflow
	room := g.system.Room()
	_, own := g.system.Resident()
	l := &Limits{Most: room.Most, Source: room.Source, Budget: min(room.Most, own+min(max(room.Free, 0), unlimited))}
	g.limitAddresses(l)
	g.limits.Store(l)
	g.limitCollector()
	g.paceCollector()
}

// Limits returns what Refresh found last.
func (g *Guard) Limits() Limits { return *g.limits.Load() }

// Resident returns how many bytes of memory the process occupies, 0 if that is not known.
func (g *Guard) Resident() int64 {
	all, _ := g.system.Resident()
	return all
}

// Room returns how many more bytes large values and requests may take. It is negative once everyday
// work uses the part that is left for it.
func (g *Guard) Room() int64 {
	l, h := g.limits.Load(), readHeap()
	return min(l.Budget-l.Reserved()-g.outside()-h.used(), g.addressRoom(l, h)) - l.Everyday()
}

// Fits reports whether the process can take n more bytes now. If there is not enough room, it first
// collects garbage.
func (g *Guard) Fits(n int64) bool {
	if n > g.Room() {
		g.collect()
		if n > g.Room() {
			return false
		}
	}
	g.MakeWay(n)
	return true
}

// Bears is Fits for work that must be done if possible at all: commands that a master has decided
// on, and data that was there before. It may use most of what is left for everyday work.
func (g *Guard) Bears(n int64) bool {
	return g.Fits(n - g.limits.Load().Everyday()*3/4)
}

// Shortage is the error of Demand.
type Shortage struct {
	Limits
	Need int64 // bytes
}

func (s *Shortage) Error() string {
	const mb = 1 << 20
	return fmt.Sprintf("this needs more memory than there is: the process may use %d MB (%s), of which others leave it %d MB; give it more",
		s.Most/mb, s.Source, s.Budget/mb)
}

// Demand is Bears with an error as its result: a *Shortage if the process cannot take n more bytes.
func (g *Guard) Demand(n int64) error {
	if g.Bears(n) {
		return nil
	}
	g.Dropped() // a failure costs a link or a load, so it is worth a collection at any time
	if g.Bears(n) {
		return nil
	}
	return &Shortage{g.Limits(), n}
}

// MakeWay returns free pages of Go's heap to the system, as many as n more bytes need. The caller
// calls it when memory outside of that heap grows.
func (g *Guard) MakeWay(n int64) {
	l := g.limits.Load()
	if over := g.outside() + readHeap().mapped + n - (l.Budget - l.Reserved()); over > 0 {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.giveBack(over)
		return
	}
	g.limitCollector()
}
