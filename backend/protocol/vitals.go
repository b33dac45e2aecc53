package protocol

import "time"

// Vitals is what a node reports about its own progress (CapProgress).
type Vitals struct {
	Known bool // false: the node does not report them

	Held    time.Duration // how long the current command has held the engine; scripts, saving and loading do not count
	Stuck   bool          // Held is above busy-command-limit
	Busy    bool          // the engine has had enough work in the last seconds to explain a late reply
	Working bool          // a replica is receiving or applying the stream
	Starved int           // percentage of the last seconds in which the system did not run the process
}

// The levels of Vitals.Starved. The gap between them keeps two nodes on one overloaded machine from
// looking different.
const (
	throttledFrom = 50
	promptUpTo    = 15
)

// Throttled reports whether the process is stopped for most of the time.
func (v Vitals) Throttled() bool { return v.Starved >= throttledFrom }

// Blocked reports whether one command has held the engine for so long that nobody should wait for it.
func (v Vitals) Blocked() bool { return v.Stuck || v.Held >= time.Second }

// Healthy reports whether the node is known to run when it has work, and to finish its commands.
func (v Vitals) Healthy() bool { return v.Known && !v.Blocked() && v.Starved <= promptUpTo }

func (w *fieldWriter) vitals(v Vitals) {
	if !v.Known {
		return
	}
	w.milliseconds("engine-held", v.Held)
	w.flag("engine-stuck", v.Stuck)
	w.flag("engine-busy", v.Busy)
	w.flag("link-working", v.Working)
	w.number("starved", int64(v.Starved))
}

func (r *fieldReader) vitals() Vitals {
	if !r.has("engine-held") {
		return Vitals{}
	}
	return Vitals{
		Known: true, Held: r.milliseconds("engine-held"), Stuck: r.flag("engine-stuck"), Busy: r.flag("engine-busy"),
		Working: r.flag("link-working"), Starved: int(r.number("starved")),
	}
}
