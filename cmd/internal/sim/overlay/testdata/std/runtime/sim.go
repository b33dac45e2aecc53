package runtime

import "unsafe"

// Simulator gives the simulated kernel control of the scheduler. It implements kernel.scheduler. One goroutine runs at
// a time and is never preempted, so nothing here needs a lock.
type Simulator struct{}

// simGroup holds the goroutines of one simulated process. It takes the place of their profiler labels, which new
// goroutines inherit.
type simGroup struct {
	_       []string // an empty set of labels, for the profiler
	owner   any
	percent uint64 // the chance that a goroutine is held when it could run
	held    gQueue
}

var sim struct {
	random     uint64
	runnable   [1 << 16]guintptr // the scheduler must not allocate
	count      uint64
	channels   uintptr // how many were made
	collecting bool
}

func (Simulator) Run(seed uint64, main func()) {
	GOMAXPROCS(1)
	// Time must pass while a goroutine waits for a lock whose holder sleeps, or for a channel in a global variable.
	for _, reason := range []waitReason{
		waitReasonSyncMutexLock, waitReasonSyncRWMutexLock, waitReasonSyncRWMutexRLock, waitReasonSemacquire,
		waitReasonSyncWaitGroupWait, waitReasonChanReceive, waitReasonChanSend, waitReasonSelect,
	} {
		isIdleInSynctest[reason] = true
	}
	sim.random = seed << 32
	synctestRun(main)
}

func (Simulator) NewGroup(owner any) unsafe.Pointer { return unsafe.Pointer(&simGroup{owner: owner}) }

func (Simulator) Enter(group unsafe.Pointer) (previous unsafe.Pointer) {
	previous, getg().labels = getg().labels, group
	return previous
}

func (Simulator) Owner() any { return (*simGroup)(getg().labels).owner }

func (Simulator) Hold(group unsafe.Pointer, percent int) {
	g := (*simGroup)(group)
	released := g.held
	g.percent, g.held = uint64(percent), gQueue{}
	for !released.empty() {
		goready(released.pop(), 0)
	}
}

func (Simulator) Checkpoint() {
	if gcController.heapLive.Load() > gcController.heapMarked+48<<20 {
		GC()
	}
	if simHold(getg()) {
		gopark(nil, nil, waitReasonSleep, traceBlockSleep, 1)
	}
}

// SimInProcess reports whether the caller belongs to a simulated process.
//
//go:nosplit
func SimInProcess() bool { return getg().labels != nil }

// simHold decides whether a goroutine keeps waiting although it could run.
func simHold(gp *g) bool {
	group := (*simGroup)(gp.labels)
	if group == nil || group.percent == 0 || simRandom()%100 >= group.percent {
		return false
	}
	group.held.pushBack(gp)
	return true
}

// simEnqueue keeps the goroutines of the bubble out of the run queues, where those of the runtime would change their order.
func simEnqueue(gp *g) bool {
	if gp.bubble == nil {
		return false
	}
	sim.runnable[sim.count].set(gp)
	sim.count++
	return true
}

// simDequeue draws the goroutine that runs next.
func simDequeue() *g {
	if sim.count == 0 || sim.collecting {
		return nil
	}
	drawn := &sim.runnable[simRandom()%sim.count]
	gp := drawn.ptr()
	sim.count--
	*drawn = sim.runnable[sim.count]
	return gp
}

// simCollect collects garbage while the bubble stands still, so that no goroutine can tell when it happened.
func simCollect() {
	gp := getg()
	bubble, group := gp.bubble, gp.labels
	gp.bubble, gp.labels, sim.collecting = nil, nil, true
	GC()
	gp.bubble, gp.labels, sim.collecting = bubble, group, false
}

// simRandom is the SplitMix64 generator.
//
//go:nosplit
func simRandom() uint64 {
	sim.random += 0x9e3779b97f4a7c15
	mixed := (sim.random ^ sim.random>>30) * 0xbf58476d1ce4e5b9
	mixed = (mixed ^ mixed>>27) * 0x94d049bb133111eb
	return mixed ^ mixed>>31
}
