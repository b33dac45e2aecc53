package workload

import (
	"slices"
	"time"
)

// Facts are the events of a day that may excuse an exception. The zero value excuses nothing. Each span lasts until
// the group has had the time to recover.
type Facts struct {
	// Delays are the times in which a request may have to wait. They excuse a long wait that ends within them: in a late
	// reply, in the client's timeout or, after the product's own timeouts, in NOACKS, UNAVAILABLE or UNKNOWN.
	Delays Spans
	// LostLinks are the times in which a proxy may have lost its connection to the master, as it does when the master
	// changes. They excuse an uncounted subscriber, the loss of a large reply, and an aborted EXEC that lacks its proof.
	LostLinks Spans
	// Stalls are the times in which a node may have been held up within a command. They excuse NOTAPPLIED, and NOACKS
	// for a write that waited only for the disk.
	Stalls Spans
	// Disconnections are the times in which a proxy ended, the floating address moved, or the clients' own connections
	// were broken. They excuse the end of a connection that existed then.
	Disconnections Spans
	// Probations are the times after a proxy's balanced session may have ended. They excuse the refusal of a
	// connection whose handshake a network fault has delayed.
	Probations Spans
	// Moves are the moments at which another machine took a floating address. They excuse nothing: the requests that
	// were given up at the former holder must not take effect once the next one has answered.
	Moves Spans
	// Absences are the times in which a proxy of protected clients was frozen or isolated, for longer than SessionBound.
	// Like Moves, they excuse nothing, and fence the requests that were given up.
	Absences Spans
	// Jobless are the times in which a proxy had been silent for so long that it must take no job.
	Jobless Spans
	// CutOffs are the times in which a proxy may have been cut off from the group. They excuse old data with
	// eventual and session consistency.
	CutOffs Spans
	// SilentMasters are the times in which a proxy may have had no answer from a master. It measures a replica's lag up
	// to the last answer, so they excuse a session read that misses what other proxies have written since.
	SilentMasters Spans
	// Masters are all masters but the first.
	Masters []Reign
	// Standby are the times in which an endpoint's site did not have the writes. They excuse READONLY and old data.
	Standby Spans
	// FullDisks are the times in which a node could not write its files. They excuse MISCONF, as in Redis, and NOACKS.
	FullDisks Spans
	// FullMemory are the times in which a master may have had no memory left, and nothing to evict. They excuse OOM.
	FullMemory Spans
	// WrongClock says that a node's clock has jumped. The keys with a time to live are then not checked.
	WrongClock bool
	// Downtimes are the times in which a node did not run. If two begin during a slow read, and the master is replaced,
	// they excuse NOTAPPLIED: the read may have been in flight at a replica and then at the master.
	Downtimes Spans
	// Losses are the failovers that were allowed to lose acknowledged writes.
	Losses []Loss
	// LoneFullDisks are the times in which a master that acknowledges writes alone may not have written its file. They
	// excuse UNKNOWN for a write, which that master does not confirm to a proxy that has lost its connection.
	LoneFullDisks Spans
	// LoneCrashes are the restarts of that master in those times. They excuse the disappearance of a write that was
	// not acknowledged, although a read has shown it, and of a script that was cached meanwhile.
	LoneCrashes []Loss
}

// Reign is the time from the start of one master to that of the next.
type Reign struct {
	Span
	// Loaded is when its node had last restarted, taken a new copy, discarded the end of its stream or caught up with a
	// restarted node; zero if never. It may lack the messages and replies from before.
	Loaded time.Time
	// OwnChange is when its node changed its data as a replica; zero if never. Its stream proves nothing from before.
	OwnChange time.Time
	// LeftBehind are the times in which a proxy was cut off together with the master that this one has replaced in a
	// failover that was forced, or whose settings accept a loss. They excuse old data with fresh consistency, in the
	// first 5 seconds of the reign.
	LeftBehind Spans
}

func (r Reign) loadedAfter(t instant) bool { return !r.Loaded.IsZero() && t <= instantOf(r.Loaded) }

// Loss lets each key return once, within the span, to a state that it has had at some time after Since.
type Loss struct {
	Span
	Since time.Time
}

func (l Loss) mayUndo(o *operation) bool { return instantOf(l.Since) <= o.ended && o.sent <= l.end() }

// Span is a period in which something was true of an endpoint.
type Span struct {
	From, To time.Time // a zero To means that it has not ended
	Endpoint string    // as in Target.Endpoints; empty for all of them
}

func (s Span) start() instant { return instantOf(s.From) }

func (s Span) end() instant {
	if s.To.IsZero() {
		return never
	}
	return instantOf(s.To)
}

func (s Span) touches(endpoint string, from, to instant) bool {
	return (s.Endpoint == "" || s.Endpoint == endpoint) && s.start() <= to && from <= s.end()
}

// Spans are periods in any order. They may overlap.
type Spans []Span

// beginDuring counts the spans that begin while o waits, or up to 100 ms earlier, when its proxy may not have noticed.
func (spans Spans) beginDuring(o *operation) (n int) {
	for _, s := range spans {
		if s.touches(o.conn.endpoint, o.sent, o.ended) && o.sent.add(-100*time.Millisecond) <= s.start() {
			n++
		}
	}
	return n
}

func (spans Spans) touch(endpoint string, from, to instant) bool {
	return slices.ContainsFunc(spans, func(s Span) bool { return s.touches(endpoint, from, to) })
}

// Overlap reports whether one of the spans has a moment in common with s, at its endpoint.
func (spans Spans) Overlap(s Span) bool { return spans.touch(s.Endpoint, s.start(), s.end()) }

func (spans Spans) cover(endpoint string, t instant) bool { return spans.touch(endpoint, t, t) }

func (spans Spans) during(o *operation) bool { return spans.touch(o.conn.endpoint, o.sent, o.ended) }

// Onset returns the start of the unbroken series of spans that includes t, or t if there is none.
func (spans Spans) Onset(endpoint string, t time.Time) time.Time {
	return time.Unix(0, int64(spans.reachBack(endpoint, instantOf(t))))
}

func (spans Spans) reachBack(endpoint string, t instant) instant {
	for _, s := range spans {
		if s.start() < t && s.touches(endpoint, t, t) {
			return spans.reachBack(endpoint, s.start())
		}
	}
	return t
}

// newMasters returns the masters of which a proxy may have learned between two times.
func (f Facts) newMasters(endpoint string, from, to instant) []Reign {
	from = f.LostLinks.reachBack(endpoint, from)
	return slices.DeleteFunc(slices.Clone(f.Masters), func(r Reign) bool { return r.start() < from || !r.touches(endpoint, from, to) })
}

func (f Facts) lossBetween(from, to instant) bool {
	return slices.ContainsFunc(f.Losses, func(l Loss) bool { return l.start() <= to && from <= l.end() })
}

// mayHaveLost reports whether a loss may have undone o.
func (f Facts) mayHaveLost(o *operation) bool {
	return slices.ContainsFunc(f.Losses, func(l Loss) bool { return l.mayUndo(o) })
}
