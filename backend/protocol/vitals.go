package protocol

import "time"

// Vitals holds a node's own measurements of whether it is busy, stuck in a command, or short of CPU
// time. Only nodes that support CapProgress report them.
type Vitals struct {
	Known bool // false if the node does not report vitals

	Held    time.Duration // how long the current command has been blocking all others; saving and loading do not count
	Stuck   bool          // the current command has exceeded busy-command-limit, and has not been ended
	Busy    bool          // the node has recently had enough work to explain a late reply
	Working bool          // the node is a replica that is receiving or applying its master's replication stream
	Starved int           // percentage of the last seconds in which the system did not run the process

	// Restartable means that the node is stuck in a client's command, which only a restart can end. A replica
	// for reports never sets it.
	Restartable bool

	// Reading means that a client's slow command, transaction, script or pipeline has just kept the master's
	// stream or an order of the sentinels waiting, and is within busy-command-limit.
	Reading      bool
	KnowsReading bool // false for earlier releases, which never set Reading
}

// Thresholds for Vitals.Starved, the percentage of time in which a node was denied the CPU. At or
// above throttledFrom the node counts as throttled; at or below promptUpTo it can count as healthy.
// The gap is wide so that two nodes on the same overloaded machine are not judged as one throttled and
// one healthy.
const (
	throttledFrom = 50
	promptUpTo    = 15
)

// Throttled reports whether the operating system has recently denied the node the CPU at least half of
// the time.
func (v Vitals) Throttled() bool { return v.Starved >= throttledFrom }

// Blocked reports whether a single command has occupied the node for at least a second, or for longer
// than busy-command-limit. Callers should not wait for such a command to finish.
func (v Vitals) Blocked() bool { return v.Stuck || v.Held >= time.Second }

// Healthy reports whether the node reports vitals, is not blocked by a long command, and gets CPU time
// when it needs it.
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
	if v.Restartable {
		w.flag("engine-restartable", true)
	}
	if v.KnowsReading {
		w.flag("engine-reading", v.Reading)
	}
}

func (r *fieldReader) vitals() Vitals {
	if !r.has("engine-held") {
		return Vitals{}
	}
	return Vitals{
		Known: true, Held: r.milliseconds("engine-held"), Stuck: r.flag("engine-stuck"), Busy: r.flag("engine-busy"),
		Working: r.flag("link-working"), Starved: int(r.number("starved")), Restartable: r.optional("engine-restartable") == "1",
		Reading: r.optional("engine-reading") == "1", KnowsReading: r.has("engine-reading"),
	}
}
