// Package defrag decides when a store is compacted and how much time that may take, by Redis's
// active-defrag directives. The store does the work (store.Compact), and the node's timer calls it.
package defrag

import (
	"time"

	"holdfast/backend/internal/store"
	"holdfast/conf"
)

// StepSize is the number of elements that one call of Scheduler.Step visits, which takes a fraction of
// a millisecond.
const StepSize = 2000

// A compaction pass may free nothing because a running snapshot keeps the memory in place. The next
// pass then waits until stallTime has passed or fragmentation has grown by stallBytes.
const (
	stallTime  = 10 * time.Second
	stallBytes = 1 << 20
)

// Scheduler runs compaction passes, each of which goes once over the store to reduce memory
// fragmentation. The zero value is idle. The engine lock guards it.
type Scheduler struct {
	pass      pass
	requested bool          // Request was called: the next pass runs at maximum effort
	past      time.Duration // total duration of completed passes

	stalledAt   time.Time // when the last compaction pass ended, if that pass freed no memory; otherwise zero
	stalledWith int64     // fragmented memory in bytes at stalledAt
}

type pass struct {
	began  time.Time // start of the compaction pass; zero if none is running
	urgent bool
	share  int // percentage of the node's time that the pass may use
	freed  int64
}

// Request schedules a full compaction pass at maximum effort, regardless of activedefrag and the
// fragmentation thresholds.
func (d *Scheduler) Request() { d.requested = true }

// Hurry raises the running compaction pass to maximum effort, starting a pass if necessary. Unlike
// Request it never queues a second pass, so it may be called repeatedly.
func (d *Scheduler) Hurry(now time.Time) {
	d.begin(now)
	d.pass.urgent = true
}

// Busy reports whether a pass is running or requested.
func (d *Scheduler) Busy() bool { return d.requested || d.running() }

func (d *Scheduler) running() bool { return !d.pass.began.IsZero() }

// Plan starts or cancels a compaction pass as the configuration and the fragmentation require. It
// returns the percentage of its time that the node should now spend in Step. Falling fragmentation
// does not lower the percentage during a pass, because most memory pages become empty only near the
// end of the pass.
func (d *Scheduler) Plan(s *store.Store, cfg *conf.NodeConfig, now time.Time) (share int) {
	switch {
	case d.requested || d.pass.urgent:
		share = max(cfg.DefragCycleMin, cfg.DefragCycleMax)
	case cfg.ActiveDefrag:
		share = max(d.pass.share, effort(cfg, d.Expected(s, now), s.UsedMemory()))
	}
	if share == 0 {
		d.end(now)
		return 0
	}
	d.begin(now)
	d.pass.share = min(share, max(cfg.DefragCycleMin, cfg.DefragCycleMax))
	return d.pass.share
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

// Expected returns how many bytes a compaction pass can be expected to free.
func (d *Scheduler) Expected(s *store.Store, now time.Time) int64 {
	bytes := s.FragmentedMemory()
	if now.Sub(d.stalledAt) < stallTime && bytes < d.stalledWith+stallBytes {
		return 0
	}
	return bytes
}

// Step continues the running pass and reports whether it has more to do.
func (d *Scheduler) Step(s *store.Store, now time.Time) (more bool) {
	if !d.running() {
		return false
	}
	before := s.ActiveMemory()
	done := s.Compact(StepSize)
	d.pass.freed += before - s.ActiveMemory()
	if !done {
		return true
	}
	if d.stalledAt = (time.Time{}); d.pass.freed <= 0 {
		d.stalledAt, d.stalledWith = now, s.FragmentedMemory()
	}
	d.end(now)
	return false
}

func (d *Scheduler) begin(now time.Time) {
	if !d.running() {
		d.pass, d.requested = pass{began: now, urgent: d.requested}, false
	}
}

func (d *Scheduler) end(now time.Time) {
	d.past, _ = d.Times(now)
	d.pass = pass{}
}

// Share returns the percentage of time that the running compaction pass may use, or 0 if none is
// running.
func (d *Scheduler) Share() int { return d.pass.share }

// Times returns the total duration of all compaction passes, and the duration of the running pass so
// far.
func (d *Scheduler) Times(now time.Time) (total, current time.Duration) {
	if d.running() {
		current = now.Sub(d.pass.began)
	}
	return d.past + current, current
}

// ResetStats forgets the time of the passes that have ended.
func (d *Scheduler) ResetStats() { d.past = 0 }
