package memory

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/netio/bufpool"
)

// Guard tracks how much more memory the process may allocate. It is safe for concurrent use.
type Guard struct {
	system  *System
	outside func() int64 // bytes that the process occupies outside of Go's heap
	limits  atomic.Pointer[Limits]

	dropped atomic.Bool  // a large object has become garbage since the last forced collection
	pace    atomic.Int64 // the GOGC percentage that the Guard has set, or 0 if it has set none

	mu        sync.Mutex    // guards the fields below; held while memory is returned to the system
	collected time.Time     // time of the last forced garbage collection
	allocated int64         // total bytes that the heap had ever allocated at the last forced collection
	spent     time.Duration // recent time spent on forced collections, for rate limiting; reduced by 200 ms for each second that passes

	leftover leftover // decides when Tidy forces a collection; used only by Tidy
}

// Limits holds the memory limits that Refresh found, in bytes.
type Limits struct {
	Most   int64  // the memory limit of the process, in bytes
	Source string // path of the kernel file that Most was taken from
	Budget int64  // bytes available to this process: the limit (Most) minus what other processes under that limit use

	addresses int64 // address space available to the data and Go's heap together; 0: no limit
}

// Reserved returns the number of bytes of the budget that are set aside for kernel memory, such as
// page tables and socket buffers. The kernel counts that memory toward the limit, but the process
// cannot track it.
func (l Limits) Reserved() int64 { return min(l.Budget/16, 256<<20) }

// Everyday returns the headroom that large allocations must leave free. It is for ordinary commands,
// for replicas and snapshots, and for garbage that is not collected yet.
func (l Limits) Everyday() int64 { return min(l.Budget/8, 512<<20) }

// NewGuard returns the Guard of the process. outside returns how many bytes the process occupies
// outside of Go's heap.
func NewGuard(system *System, outside func() int64) *Guard {
	g := &Guard{system: system, outside: outside}
	g.Refresh()
	return g
}

// Refresh rereads the memory limits and how much memory other processes use. It should be called every
// second, because both can change.
func (g *Guard) Refresh() {
	const unlimited = 1 << 60 // stands for an unknown limit; the sums below must not overflow
	room := g.system.Room()
	_, own := g.system.Resident()
	l := &Limits{Most: room.Most, Source: room.Source, Budget: min(room.Most, own+min(max(room.Free, 0), unlimited))}
	g.limitAddresses(l)
	g.limits.Store(l)
	bufpool.SetLimit(l.Everyday() / 4)
	g.limitCollector()
	g.paceCollector()
}

// Limits returns the memory limits as of the last call of Refresh.
func (g *Guard) Limits() Limits { return *g.limits.Load() }

// Resident returns how many bytes of memory the process occupies, or 0 if that is not known.
func (g *Guard) Resident() int64 {
	all, _ := g.system.Resident()
	return all
}

// Room returns how many more bytes may be allocated for large values and requests. It is negative once
// the process uses the headroom that is kept for ordinary commands (Limits.Everyday).
func (g *Guard) Room() int64 {
	l, h := g.limits.Load(), readHeap()
	return min(l.Budget-l.Reserved()-g.outside()-h.used(), g.addressRoom(l, h)) - l.Everyday()
}

// Fits reports whether the process can take n more bytes now. If there is not enough room, it first
// collects garbage.
func (g *Guard) Fits(n int64) bool {
	if n > g.Room() {
		g.collect(true)
		if n > g.Room() {
			return false
		}
	}
	g.MakeWay(n)
	return true
}

// Bears reports whether the process can allocate n more bytes for work that should not be refused:
// replicated commands and loading existing data. Unlike Fits, it allows the use of three quarters of
// the headroom that is kept for ordinary commands.
func (g *Guard) Bears(n int64) bool {
	return g.Fits(n - g.limits.Load().Everyday()*3/4)
}

// Shortage is the out-of-memory error that Demand returns.
type Shortage struct {
	Limits
}

func (s *Shortage) Error() string {
	const mb = 1 << 20
	return fmt.Sprintf("the operation needs more memory than there is: the limit is %d MB (%s), of which other processes leave %d MB; raise the limit",
		s.Most/mb, s.Source, s.Budget/mb)
}

// Demand checks that n more bytes are available for essential work such as replication or loading,
// which may use part of the memory reserve (see Bears). If they are not, it returns a *Shortage.
func (g *Guard) Demand(n int64) error {
	if g.Bears(n) {
		return nil
	}
	g.Dropped() // make sure that a garbage collection is tried before giving up, because an error aborts replication or loading
	if g.Bears(n) {
		return nil
	}
	return &Shortage{g.Limits()}
}

// MakeWay returns enough free heap pages to the operating system to make room for n more bytes. It is
// called when memory outside Go's heap grows.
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
