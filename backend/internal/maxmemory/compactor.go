package maxmemory

import (
	"time"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/pacing"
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
// work. The engine lock guards a Compactor. Run takes that lock itself, for one turn at a time.
type Compactor struct {
	*engine.State
	job       *engine.Job
	pass      pass
	requested bool          // Purge was called: the next pass runs at maximum effort
	past      time.Duration // total duration of completed passes

	stalledAt   time.Time // when the last compaction pass ended, if that pass freed no memory; otherwise zero
	stalledWith int64     // fragmented memory in bytes at stalledAt
}

type pass struct {
	began  time.Time // start of the compaction pass; zero if none is running
	urgent bool      // it runs at maximum effort
	share  int       // percentage of the node's time that the pass may use
	freed  int64
}

func (c *Compactor) init(s *engine.State) {
	share := func() int { return max(c.plan(time.Now()), 1) }
	c.State, c.job = s, engine.NewJob(s, engine.Work{Share: share, Turn: c.turn})
}

// hurry raises the running compaction pass to maximum effort, starting a pass if necessary. Unlike
// Purge it never queues a second pass, so it may be called repeatedly.
func (c *Compactor) hurry(now time.Time) {
	c.begin(now)
	c.pass.urgent = true
	c.job.Wake()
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

// Run runs the passes until the node stops.
func (c *Compactor) Run() { c.job.Run() }

// Tick begins a pass if one is due.
func (c *Compactor) Tick() {
	if c.plan(time.Now()) > 0 {
		c.job.Wake()
	}
}

// turn continues the running pass for one turn, and reports whether it has more to do.
func (c *Compactor) turn(p *pacing.Pacer) (more bool) {
	began := time.Now()
	more = !c.CronPaused && p.Repeat(func() bool { return c.step(began) })
	c.NoteLatency("active-defrag-cycle", time.Since(began))
	return more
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
func (c *Compactor) inSteps(percent int, step func() (more bool)) {
	c.Finish(engine.Work{
		Share: func() int { return percent },
		Turn:  func(p *pacing.Pacer) bool { return !c.CronPaused && p.Repeat(step) },
	})
}

// Purge is MEMORY PURGE: it returns the free pages at once, and compacts sparse ones in the background at
// maximum effort, regardless of activedefrag and the fragmentation thresholds.
func (c *Compactor) Purge() {
	c.Store.Purge()
	if c.Store.FragmentedMemory() > 0 {
		c.requested = true
	}
}
