package health

import (
	"math"
	"time"

	"holdfast/backend/internal/enginelock"
	"holdfast/backend/protocol"
)

const (
	// longestLook caps the time that one sample can add to the measurements, so that a process that
	// was suspended once is not reported as stuck or throttled when it resumes.
	longestLook = time.Second
	// lateAfter is the sampling delay beyond which the process is considered to have been stalled.
	lateAfter = 25 * time.Millisecond
	// smoothing is the time constant of the moving average of stalled time.
	smoothing = 2 * time.Second
	// busyFor is how long the node is reported as busy after two consecutive samples have found the
	// engine lock held.
	busyFor = 2 * time.Second
	// crawlingFrom is the fraction of stalled time that shows a lack of CPU time in a process that hardly runs. It is low,
	// because the sampler needs little time, and so suffers much less than the event loops.
	crawlingFrom = 0.05
	// readingFor is how long the node is reported as reading after the last sample that showed it. It bridges
	// the gaps in a series of slow reads, and gives the node time to acknowledge after the last one.
	readingFor = time.Second
	// endingTime is the time after busy-command-limit in which a read can end, before the node counts as stuck.
	endingTime = time.Second
)

// look is one sample of the node's state.
type look struct {
	gap  time.Duration // time since the previous sample
	late time.Duration // time since this sample was due
	cpu  time.Duration // CPU time that the process has used since the previous sample
	work enginelock.Work
	same bool // the same operation has held the engine lock since the previous sample

	clientTurn bool          // one client's requests have held the engine lock since the previous sample
	script     time.Duration // how long the current script has been running; 0 if there is none
	waiters    bool          // the master's stream or an order of the sentinels waits for the engine lock
}

// starved reports whether the sample was late because the operating system did not run the process. If
// the process used at least a third of a core, the delay is attributed to its own load instead: a
// failover would only move that load to the next master.
func (l look) starved() bool { return l.late > lateAfter && l.cpu < l.gap/3 }

// gauge computes the node's vitals (whether it is busy, stuck or denied the CPU) from periodic
// samples. It does not read the clock.
type gauge struct {
	occupied bool          // the last sample found the engine lock held
	applying bool          // the lock was held to apply the master's stream
	held     time.Duration // how long one command or batch has held the lock
	busyLeft time.Duration
	starved  float64 // fraction of the time in which the process was not scheduled

	turn        time.Duration // how long one client's command, script or pipeline has kept others from the engine
	readingLeft time.Duration
}

func (g *gauge) add(l look) {
	if l.same && l.work != enginelock.Upkeep {
		g.held += min(l.gap, longestLook)
	} else {
		g.held = 0
	}

	g.addTurn(l)

	g.busyLeft = max(g.busyLeft-l.gap, 0)
	if g.occupied && l.work != enginelock.None && !g.crawls(l) {
		g.busyLeft = busyFor
	}
	g.occupied, g.applying = l.work != enginelock.None, l.work == enginelock.Stream

	if l.starved() {
		g.average(1, min(l.gap, l.late+lookEvery)) // count only the sample's delay plus one sampling interval as time without CPU, because an idle node samples less often on purpose
	} else {
		g.average(0, l.gap)
	}
}

// crawls reports whether the engine lock is held for lack of CPU time, and not because of work: samples come late, and
// the process hardly runs. Such a node must not count as busy, or the sentinels would keep a master that answers nobody.
// A long command still counts as work, because the proxies' reports of it remain valid for a moment after its end.
func (g *gauge) crawls(l look) bool {
	return g.starved > crawlingFrom && l.cpu < l.gap/10 && !g.vitals(0).Blocked()
}

// addTurn measures how long a client has had the engine. A slow script releases the lock now and then, but
// only to refuse other clients, so its own running time counts.
func (g *gauge) addTurn(l look) {
	if l.clientTurn {
		g.turn += min(l.gap, longestLook)
	} else {
		g.turn = 0
	}
	if l.script >= lookEvery {
		g.turn = max(g.turn, l.script)
	}
	g.readingLeft = max(g.readingLeft-l.gap, 0)
	if g.turn > 0 && l.waiters {
		g.readingLeft = readingFor
	}
}

// average updates the moving average g.starved with a period of length span. share is the fraction of
// the period, from 0 to 1, in which the process was denied the CPU.
func (g *gauge) average(share float64, span time.Duration) {
	weight := 1 - math.Exp(-min(span, longestLook).Seconds()/smoothing.Seconds())
	g.starved += weight * (share - g.starved)
}

// overdue reports whether a client's command has held the engine lock for longer than limit (busy-command-limit).
func (g *gauge) overdue(limit time.Duration) bool { return limit > 0 && g.held > limit && !g.applying }

// vitals returns the current measurements. The node is reported as stuck if one operation has held the
// engine lock beyond limit (busy-command-limit) and endingTime; 0 disables that check.
func (g *gauge) vitals(limit time.Duration) protocol.Vitals {
	exceeds := func(d time.Duration) bool { return limit > 0 && d > limit+endingTime }
	stuck := exceeds(g.held)
	return protocol.Vitals{
		Known: true, Held: g.held, Busy: g.busyLeft > 0, Starved: int(100 * g.starved),
		Stuck: stuck, Restartable: stuck && !g.applying, Working: g.applying && !stuck,
		Reading: g.readingLeft > 0 && !exceeds(g.turn), KnowsReading: true,
	}
}
