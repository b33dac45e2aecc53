package sock

import (
	"runtime"
	"sync/atomic"
	"time"
)

// blockers counts the goroutines that currently wait in system calls instead of Go's poller (see
// Blocker).
var blockers atomic.Int32

// Blocker represents a goroutine that waits in system calls instead of Go's poller. Such a goroutine
// keeps its processor (the runtime's P) while it waits, and never enters the scheduler by itself. The
// zero value is inactive.
type Blocker struct {
	active  bool
	yielded time.Time
}

// SetActive records whether the goroutine currently waits in system calls instead of Go's poller.
func (b *Blocker) SetActive(active bool) {
	switch {
	case active && !b.active:
		blockers.Add(1)
	case !active && b.active:
		blockers.Add(-1)
	}
	b.active = active
}

// yieldEvery is how often a Blocker yields to the scheduler. It is below the 10 ms after which Go's
// monitor thread (sysmon) preempts a goroutine. After each preemption that thread wakes every 20 µs
// for some milliseconds, which costs several percent of a core.
const yieldEvery = 4 * time.Millisecond

// Yield calls runtime.Gosched, at most once per yieldEvery.
func (b *Blocker) Yield(now time.Time) {
	if now.Sub(b.yielded) >= yieldEvery {
		runtime.Gosched()
		b.yielded = now
	}
}
