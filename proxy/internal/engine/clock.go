package engine

import (
	"sync/atomic"
	"time"

	"holdfast/proxy/internal/freshness"
)

// clock counts milliseconds since the proxy started. Store its times in 64 bits: a time may be kept for as long as
// the proxy runs, and 32 bits last only 49 days.
//
// A time from a handover can precede the start, and is then negative in two's complement. Compare such times by their
// difference.
type clock struct {
	start time.Time
	turn  atomic.Uint64 // ms from start to the latest event loop iteration
}

// maxTurn is how long one event loop iteration is assumed to take at most; nothing enforces it. The
// cached time that clock.coarse returns is updated once per iteration, so it may be this far behind.
const maxTurn = 100 * time.Millisecond

func newClock() *clock { return &clock{start: time.Now()} }

// now reads the clock. It never returns 0, which stands for "not set".
func (c *clock) now() uint64 { return max(1, uint64(time.Since(c.start).Milliseconds())) }

// since returns the time elapsed since an earlier reading of this clock.
func (c *clock) since(at uint64) time.Duration {
	return time.Duration(c.now()-at) * time.Millisecond
}

// coarse returns the start time of the latest event loop iteration. It costs one atomic load.
func (c *clock) coarse() uint64 { return c.turn.Load() }

// beginTurn updates the cached time that coarse returns, at the start of an event loop iteration. The
// cached time never decreases, even if several loops update it out of order.
func (c *clock) beginTurn(now time.Time) {
	freshness.Raise(&c.turn, max(1, uint64(now.Sub(c.start).Milliseconds())))
}

// lastActivity records when a client last sent a request. An idle proxy polls the nodes' statistics less
// often, because each poll wakes the proxy and every node.
type lastActivity struct{ at atomic.Uint64 } // ms since the proxy started; updated at most once per noteEvery ms

// noteEvery is the minimum time in ms between updates of lastActivity, whose cache line all loops read.
const noteEvery = 500

func (u *lastActivity) note(now uint64) {
	if now-u.at.Load() > noteEvery {
		u.at.Store(now)
	}
}
