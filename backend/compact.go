package backend

import (
	"runtime"
	"time"

	"holdfast/backend/internal/defrag"
)

// compactor returns the memory of deleted data to the system. It runs on the cron goroutine, and
// takes the engine lock for one short step at a time.
type compactor struct {
	n *Node
	defrag.Scheduler
}

// turn compacts for the share of a period that the fragmentation deserves. Waiting for the lock
// does not count toward the share, or a busy node would hardly compact.
func (c *compactor) turn(period time.Duration) {
	n, began := c.n, time.Now()
	var spent time.Duration
	c.inSteps(func() (more bool) {
		now := time.Now()
		budget := period * time.Duration(c.Plan(n.store, n.cfg(), now)) / 100
		if budget == 0 {
			return false
		}
		more = c.Step(n.store, now)
		took := time.Since(now)
		n.noteEvent("active-defrag-cycle", took)
		spent += took
		return more && spent < budget && now.Sub(began) < max(budget, period*3/4)
	})
}

// decay runs every second and returns a quarter of the pages that are kept for reuse. So a node that
// needs them again soon keeps most of them, and any other node loses them within seconds.
func (c *compactor) decay() {
	const step = 1 << 20
	var returned int64
	c.inSteps(func() (more bool) {
		if spare := c.n.store.SpareMemory(); spare <= step || 3*returned >= spare {
			return false
		}
		returned += c.n.store.Trim(step)
		return true
	})
}

// inSteps calls step with the engine lock held until it returns false.
func (c *compactor) inSteps(step func() (more bool)) {
	for n := c.n; ; runtime.Gosched() { // lets a command that waits have the lock
		n.mu.Lock()
		more := !n.shutdown.stopped && !n.debug.cronPaused && step()
		n.mu.Unlock()
		if !more {
			return
		}
	}
}

// purge is MEMORY PURGE: it returns the free pages at once, and has sparse ones compacted in the
// background. The engine lock is held.
func (c *compactor) purge() {
	c.n.store.Purge()
	if c.n.store.FragmentedMemory() > 0 {
		c.Request()
	}
}
