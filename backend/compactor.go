package backend

import (
	"runtime"
	"time"

	"holdfast/backend/internal/defrag"
	"holdfast/backend/internal/engine"
)

// compactor returns the memory of deleted data to the system. It runs on the cron goroutine, and
// takes the engine lock for one short step at a time.
type compactor struct {
	defrag.Scheduler

	*engine.State
}

// turn defragments for part of one cron period; the more fragmentation, the larger the part. Time
// spent waiting for the engine lock is not counted, or a busy node would make little progress.
func (c *compactor) turn(period time.Duration) {
	began := time.Now()
	var spent time.Duration
	c.inSteps(func() (more bool) {
		now := time.Now()
		budget := period * time.Duration(c.Plan(c.Store, c.Config(), now)) / 100
		if budget == 0 {
			return false
		}
		more = c.Step(c.Store, now)
		took := time.Since(now)
		c.NoteLatency("active-defrag-cycle", took)
		spent += took
		return more && spent < budget && now.Sub(began) < max(budget, period*3/4)
	})
}

// decay runs every second and returns a quarter of the store's cached free pages to the operating
// system. A node that needs the pages again soon therefore still has most of them, while unused pages
// are returned within seconds.
func (c *compactor) decay() {
	const step = 1 << 20
	var returned int64
	c.inSteps(func() (more bool) {
		if spare := c.Store.SpareMemory(); spare <= step || 3*returned >= spare {
			return false
		}
		returned += c.Store.Trim(step)
		return true
	})
}

// inSteps calls step with the engine lock held until it returns false.
func (c *compactor) inSteps(step func() (more bool)) {
	for ; ; runtime.Gosched() { // yield, so that a waiting command can take the lock
		c.Mu.Lock()
		more := !c.Stopped && !c.CronPaused && step()
		c.Mu.Unlock()
		if !more {
			return
		}
	}
}

// purge is MEMORY PURGE: it returns the free pages at once, and compacts sparse ones in the background. The
// engine lock is held.
func (c *compactor) purge() {
	c.Store.Purge()
	if c.Store.FragmentedMemory() > 0 {
		c.Request()
	}
}
