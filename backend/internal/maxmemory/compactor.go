package maxmemory

import (
	"runtime"
	"time"

	"holdfast/backend/internal/engine"
	"holdfast/conf"
)

// stepSize is the number of elements that one call of Compactor.step visits, which takes a fraction of
// a millisecond.
const stepSize = 2000

// A compaction pass may free nothing because a running snapshot keeps the memory in place. The next
// pass then waits until stallTime has passed or fragmentation has grown by stallBytes.
const (
	stallTime  = 10 * time.Second
	stallBytes = 1 << 20
)

// Compactor runs compaction passes, each of which goes once over the store to reduce memory fragmentation.
// Redis's active-defrag directives decide when a pass runs and how much time it may take; the store does the
// work. The engine lock guards a Compactor. Turn takes that lock itself, for one short step at a time.
type Compactor struct {
	*engine.State
	pass      pass
	requested bool          // Purge was called: the next pass runs at maximum effort
	past      time.Duration // total duration of completed passes

	stalledAt   time.Time // when the last compaction pass ended, if that pass freed no memory; otherwise zero
	stalledWith int64     // fragmented memory in bytes at stalledAt
}

type pass struct {
	began   time.Time // start of the compaction pass; zero if none is running
	urgent  bool      // it runs at maximum effort
	hurried bool      // memory is short, so it does not rest between steps either
	share   int       // percentage of the node's time that the pass may use
	freed   int64
}

// hurry raises the running compaction pass to maximum effort, starting a pass if necessary. Unlike
// Purge it never queues a second pass, so it may be called repeatedly.
func (c *Compactor) hurry(now time.Time) {
	c.begin(now)
	c.pass.urgent, c.pass.hurried = true, true
}

// Busy reports whether a pass is running or requested.
func (c *Compactor) Busy() bool { return c.requested || c.running() }

func (c *Compactor) running() bool { return !c.pass.began.IsZero() }

// plan starts or cancels a compaction pass as the configuration and the fragmentation require. It
// returns the percentage of its time that the node should now spend in step. Falling fragmentation
// does not lower the percentage during a pass, because most memory pages become empty only near the
// end of the pass.
func (c *Compactor) plan(now time.Time) (share int) {
	cfg := c.Config()
	switch {
	case c.requested || c.pass.urgent:
		share = max(cfg.DefragCycleMin, cfg.DefragCycleMax)
	case cfg.ActiveDefrag:
		share = max(c.pass.share, effort(cfg, c.expected(now), c.Store.UsedMemory()))
	}
	if share == 0 {
		c.end(now)
		return 0
	}
	c.begin(now)
	c.pass.share = min(share, max(cfg.DefragCycleMin, cfg.DefragCycleMax))
	return c.pass.share
}

// effort returns the percentage of time to spend on compaction at the given fragmentation.
func effort(cfg *conf.NodeConfig, fragmented, used int64) int {
	percent, lower, upper := int(100*fragmented/max(used, 1)), cfg.DefragThresholdLower, cfg.DefragThresholdUpper
	extra := max(cfg.DefragCycleMax-cfg.DefragCycleMin, 0)
	switch {
	case fragmented < cfg.DefragIgnoreBytes || percent < lower:
		return 0
	case percent >= upper:
		return cfg.DefragCycleMin + extra
	}
	return cfg.DefragCycleMin + extra*(percent-lower)/(upper-lower)
}

// expected returns how many bytes a compaction pass can be expected to free.
func (c *Compactor) expected(now time.Time) int64 {
	bytes := c.Store.FragmentedMemory()
	if now.Sub(c.stalledAt) < stallTime && bytes < c.stalledWith+stallBytes {
		return 0
	}
	return bytes
}

// step continues the running pass and reports whether it has more to do.
func (c *Compactor) step(now time.Time) (more bool) {
	if !c.running() {
		return false
	}
	before := c.Store.ActiveMemory()
	done := c.Store.Compact(stepSize)
	c.pass.freed += before - c.Store.ActiveMemory()
	if !done {
		return true
	}
	if c.stalledAt = (time.Time{}); c.pass.freed <= 0 {
		c.stalledAt, c.stalledWith = now, c.Store.FragmentedMemory()
	}
	c.end(now)
	return false
}

func (c *Compactor) begin(now time.Time) {
	if !c.running() {
		c.pass, c.requested = pass{began: now, urgent: c.requested}, false
	}
}

func (c *Compactor) end(now time.Time) {
	c.past, _ = c.Times(now)
	c.pass = pass{}
}

// Share returns the percentage of time that the running compaction pass may use, or 0 if none is
// running.
func (c *Compactor) Share() int { return c.pass.share }

// Times returns the total duration of all compaction passes, and the duration of the running pass so
// far.
func (c *Compactor) Times(now time.Time) (total, current time.Duration) {
	if c.running() {
		current = now.Sub(c.pass.began)
	}
	return c.past + current, current
}

// ResetStats forgets the time of the passes that have ended.
func (c *Compactor) ResetStats() { c.past = 0 }

// Turn defragments for part of one cron period; the more fragmentation, the larger the part. Time
// spent waiting for the engine lock is not counted, or a busy node would make little progress. The turn ends
// within what is left of the period, or expiry and lazy freeing would miss their next tick.
func (c *Compactor) Turn(period, left time.Duration) {
	began := time.Now()
	var spent time.Duration
	c.inSteps(max(c.Config().DefragCycleMin, c.Config().DefragCycleMax), func() (more bool) {
		now := time.Now()
		share := time.Duration(c.plan(now))
		if share == 0 {
			return false
		}
		more = c.step(now)
		took := time.Since(now)
		c.NoteLatency("active-defrag-cycle", took)
		spent += took
		return more && spent < period*share/100 && now.Sub(began) < left*max(share, 75)/100
	})
}

// decay runs every second and returns a quarter of the store's cached free pages to the operating
// system. A node that needs the pages again soon therefore still has most of them, while unused pages
// are returned within seconds.
func (c *Compactor) decay() {
	const part = 1 << 20
	var returned int64
	c.inSteps(25, func() (more bool) {
		if spare := c.Store.SpareMemory(); spare <= part || 3*returned >= spare {
			return false
		}
		returned += c.Store.Trim(part)
		return true
	})
}

// inSteps calls step with the engine lock held until it returns false, for about that percentage of the time.
// It does not rest after hurry.
func (c *Compactor) inSteps(percent int, step func() (more bool)) {
	for pacer := (engine.Pacer{}); ; {
		c.Mu.Lock()
		began := time.Now()
		more := !c.Stopped && !c.CronPaused && step()
		took, hurried := time.Since(began), c.pass.hurried
		c.Mu.Unlock()
		if !more {
			return
		}
		runtime.Gosched() // lets a waiting command take the lock even if there is no rest
		if !hurried {
			pacer.RestAfter(took, percent)
		}
	}
}

// Purge is MEMORY PURGE: it returns the free pages at once, and compacts sparse ones in the background at
// maximum effort, regardless of activedefrag and the fragmentation thresholds.
func (c *Compactor) Purge() {
	c.Store.Purge()
	if c.Store.FragmentedMemory() > 0 {
		c.requested = true
	}
}
