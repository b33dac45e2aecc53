package vitals

import (
	"math"
	"time"

	"holdfast/backend/internal/enginelock"
	"holdfast/backend/protocol"
)

const (
	// longestLook bounds the time that one look accounts for. A process that was frozen once is neither
	// stuck nor throttled when it continues.
	longestLook = time.Second
	// lateAfter is the delay from which a look shows that the process was stopped.
	lateAfter = 25 * time.Millisecond
	// smoothing is the time constant of the average of the time for which it was.
	smoothing = 2 * time.Second
	// busyFor is how long the engine counts as busy after two looks in a row have found it held.
	busyFor = 2 * time.Second
)

// look is one observation of the node.
type look struct {
	gap  time.Duration // since the previous look
	late time.Duration // since this look was due
	cpu  time.Duration // processor time that the process has used in the gap
	work enginelock.Work
	same bool // the previous look saw the same piece of work
}

// starved reports whether the look was late because the system did not run the process. A process that
// has used a third of a core was late because of its own load, which would follow it to the next master.
func (l look) starved() bool { return l.late > lateAfter && l.cpu < l.gap/3 }

// gauge turns looks into vitals. It reads no clock.
type gauge struct {
	occupied bool          // the last look found the engine held
	applying bool          // for the master's stream
	held     time.Duration // by one command or batch
	busyLeft time.Duration
	starved  float64 // share of the time
}

func (g *gauge) add(l look) {
	if l.same && l.work != enginelock.Upkeep {
		g.held += min(l.gap, longestLook)
	} else {
		g.held = 0
	}

	g.busyLeft = max(g.busyLeft-l.gap, 0)
	if g.occupied && l.work != enginelock.None {
		g.busyLeft = busyFor
	}
	g.occupied, g.applying = l.work != enginelock.None, l.work == enginelock.Stream

	if l.starved() {
		g.average(1, min(l.gap, l.late+lookEvery)) // an idle node slept for the rest of the gap
	} else {
		g.average(0, l.gap)
	}
}

// average adds a span in which the process was starved for that share of the time.
func (g *gauge) average(share float64, span time.Duration) {
	weight := 1 - math.Exp(-min(span, longestLook).Seconds()/smoothing.Seconds())
	g.starved += weight * (share - g.starved)
}

// vitals returns the current values. limit is busy-command-limit.
func (g *gauge) vitals(limit time.Duration) protocol.Vitals {
	stuck := limit > 0 && g.held > limit
	return protocol.Vitals{
		Known: true, Held: g.held, Stuck: stuck, Busy: g.busyLeft > 0, Working: g.applying && !stuck, Starved: int(100 * g.starved),
	}
}
