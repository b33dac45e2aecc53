package health

import (
	"cmp"
	"time"
)

// Thresholds of Clock.
const (
	TiltTrigger = 2 * time.Second        // if the process is paused for longer, it suspends failure detection (TILT mode; Redis: SENTINEL_TILT_TRIGGER)
	TiltPeriod  = 5 * time.Second        // duration of TILT mode; shorter than Redis's 30 s, because the pause is not counted as silence of the nodes (Node.Shift)
	stall       = 100 * time.Millisecond // if the loop is later than this, the process is considered to have been paused
)

// Clock measures the time between iterations of the sentinel's loop. A long gap means that the process was
// suspended or starved, so its failure detection is unreliable.
type Clock struct {
	Trigger, Period time.Duration // 0 means TiltTrigger and TiltPeriod

	last  time.Time
	until time.Time // when TILT mode, which suspends failure detection, ends
}

// Step records an iteration of the sentinel's loop, which should follow the previous one within
// period. It returns how long this process was paused, a time that must not count as silence of the
// nodes, and whether TILT mode suspends failure detection.
func (c *Clock) Step(now time.Time, period time.Duration) (lost time.Duration, tilt bool) {
	step := now.Sub(c.last)
	first := c.last.IsZero()
	c.last = now
	switch {
	case first:
		return 0, false
	case step < 0 || step > cmp.Or(c.Trigger, TiltTrigger):
		c.until = now.Add(cmp.Or(c.Period, TiltPeriod))
	}
	if step > period+stall {
		lost = step - period
	}
	return lost, now.Before(c.until)
}

// Timings holds the times that SENTINEL DEBUG can change on one sentinel until it restarts.
type Timings struct {
	InfoPeriod, PingPeriod     time.Duration // longest times between two INFO requests and two probes of a node
	TiltTrigger, TiltPeriod    time.Duration
	DownAfter, FailoverTimeout time.Duration // initial settings of a group that SENTINEL MONITOR adds
}

// Intervals of failure detection.
const (
	Tick          = 250 * time.Millisecond // longest time between two iterations of the sentinel's loop
	MaxPingPeriod = 500 * time.Millisecond // longest time between two probes of a node
)
