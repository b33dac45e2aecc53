package failover

import (
	"slices"
	"time"

	"holdfast/backend/protocol"
)

const (
	// overdueAfter is the wait for an acknowledgement from which the leader looks for the reason.
	overdueAfter = 500 * time.Millisecond
	// longestProbeGap bounds what one probe adds to a wait. A master that was frozen has not read its
	// replicas' acknowledgements, which is not their fault.
	longestProbeGap = 500 * time.Millisecond
)

// ackWait is how long the master has waited for one replica.
type ackWait struct {
	runID  string
	acked  int64
	owes   bool // at the last probe, an acknowledgement was due
	silent bool // the master did not even get the periodic ones
	waited time.Duration
}

// noteAcks updates the waits from the master's newest answer to PROBE. The rules:
//
//  1. A replica owes an acknowledgement while it is behind the master, or its periodic one is late.
//  2. The wait ends when the acknowledged offset rises, however far behind it still is.
//  3. It does not grow while the master's engine is held, or while the replica receives or applies one
//     large unit: a slow command must not cost the group its copies.
//  4. After down-after and one ackPace the replica is not up any more (acksStopped), and so leaves H.
func (s *step) noteAcks() {
	m, w := s.a.node(s.g.Master.Addr), &s.a.progress
	gap := min(m.probedAt.Sub(w.probedAt), longestProbeGap)
	w.probedAt = m.probedAt
	if m.probe.Vitals.Held > 0 {
		gap = 0
	}
	for _, addr := range s.g.Others() {
		feed, fed := s.feedOf(addr)
		if !fed || feed.State != protocol.StateOnline {
			continue
		}
		w.acks[addr] = w.acks[addr].next(feed, m.probe.Offset, gap, s.a.node(addr).worksOnUnit(feed.Acked, s.now))
		if s.overdue(addr) && !s.acksStopped(addr) {
			s.wake(askSlowly) // probes that differ only in offsets cause no turn
		}
	}
}

// next returns the wait after a probe in which the master's stream ends at end.
func (w ackWait) next(r protocol.Replica, end int64, gap time.Duration, working bool) ackWait {
	lag := time.Duration(r.Lag) * time.Millisecond
	next := ackWait{runID: r.RunID, acked: r.Acked, silent: lag > ackPace+ackPace/4}
	next.owes = r.Acked < end || next.silent
	switch {
	case w.runID != r.RunID && next.silent: // a new leader must not take it for a replica that has returned
		next.waited = lag
	case w.runID == r.RunID && w.owes && next.owes && r.Acked <= w.acked:
		next.acked, next.waited = w.acked, w.waited+gap
		if working {
			// A replica still says so for a second after its last bytes, so that much counts.
			next.waited = min(next.waited, max(w.waited, ackPace-askSlowly))
		}
	}
	return next
}

// worksOnUnit reports whether the replica is busy with the unit that follows what it has acknowledged.
func (n *node) worksOnUnit(acked int64, now time.Time) bool {
	return n.answers(now) && n.probe.Vitals.Working && n.probe.Offset <= acked
}

// answers reports whether the node's last answer to PROBE still counts.
func (n *node) answers(now time.Time) bool {
	return n.probe != nil && !n.down && n.refused == 0 && now.Sub(n.probedAt) <= freshFor
}

// ackWaitFor returns the wait for the current process at addr.
func (s *step) ackWaitFor(addr string) ackWait {
	if w := s.a.progress.acks[addr]; s.a.progress.epoch == s.g.Epoch && w.runID == s.runID(addr) {
		return w
	}
	return ackWait{}
}

func (s *step) overdue(addr string) bool { return s.ackWaitFor(addr).waited >= overdueAfter }

func (s *step) acksStopped(addr string) bool {
	return s.ackWaitFor(addr).waited >= s.g.Settings.DownAfter+ackPace
}

// acksStoppedOf is acksStopped for a replica as its master lists it, perhaps under another address.
func (s *step) acksStoppedOf(r protocol.Replica) bool {
	return slices.ContainsFunc(s.g.Others(), func(addr string) bool { return s.runID(addr) == r.RunID && s.acksStopped(addr) })
}

// acknowledges reports whether a replica streams from the master and acknowledges in time.
func (s *step) acknowledges(addr string) bool {
	p := s.a.node(addr).probe
	return p != nil && s.online(p) && !s.overdue(addr)
}

// reportAcks names the replicas that answer the sentinels, and that the master does not hear.
func (s *step) reportAcks(cs *protocol.Conditions) {
	for _, addr := range s.g.Others() {
		n := s.a.node(addr)
		if !s.acksStopped(addr) || !n.answers(s.now) || n.probe.Loading {
			continue
		}
		advice := "check the network between them in both directions, and the replica's disk"
		if n.probe.Vitals.Blocked() {
			advice = "one command holds the replica's engine"
		}
		cs.Problemf("acks-stopped", "the master %s gets no acknowledgements from the replica %s: %s", s.g.Master.Addr, addr, advice)
	}
}
