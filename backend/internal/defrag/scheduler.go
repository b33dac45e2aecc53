// Package defrag decides when a store is compacted and how much time that may take, by Redis's
// active-defrag directives. The store does the work (store.Compact), and the node's timer calls it.
package defrag

import (
	"time"

	"holdfast/backend/internal/store"
	"holdfast/conf"
)

// StepSize is how many elements a step visits, which takes a fraction of a millisecond.
const StepSize = 2000

// After a pass that has freed nothing, because a snapshot holds the blocks, the next one waits for
// this time or for this much new fragmentation.
const (
	stallTime  = 10 * time.Second
	stallBytes = 1 << 20
)

// Scheduler runs passes of compaction. The zero value is idle. The engine lock guards it.
type Scheduler struct {
	pass      pass
	requested bool          // the next pass is urgent
	past      time.Duration // of all passes that have ended

	stalledAt   time.Time // end of the last pass, if it has freed nothing
	stalledWith int64     // fragmented bytes at that time
}

type pass struct {
	began  time.Time // zero: none is running
	urgent bool
	share  int // percent of the time
	freed  int64
}

// Request asks for a whole pass at the greatest effort, whatever activedefrag and the thresholds say.
func (d *Scheduler) Request() { d.requested = true }

// Hurry is Request for a caller that asks repeatedly: a pass that is running will do.
func (d *Scheduler) Hurry(now time.Time) {
	d.begin(now)
	d.pass.urgent = true
}

// Busy reports whether a pass is running or requested.
func (d *Scheduler) Busy() bool { return d.requested || d.running() }

func (d *Scheduler) running() bool { return !d.pass.began.IsZero() }

// Plan begins or cancels a pass, and returns the percentage of the time that Step should get now.
// The effort never falls during a pass, because most pages become empty only near its end.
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

// effort returns the percentage of the time that so much fragmentation deserves.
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

// Expected returns how many bytes a pass can be expected to free.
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

// Share returns what Plan has returned for the running pass, 0 if there is none.
func (d *Scheduler) Share() int { return d.pass.share }

// Times returns how long all passes have lasted, and how long the running one has.
func (d *Scheduler) Times(now time.Time) (total, current time.Duration) {
	if d.running() {
		current = now.Sub(d.pass.began)
	}
	return d.past + current, current
}

// ResetStats forgets the time of the passes that have ended.
func (d *Scheduler) ResetStats() { d.past = 0 }
