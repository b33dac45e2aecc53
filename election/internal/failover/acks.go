package failover

import (
	"slices"
	"time"

	"holdfast/backend/protocol"
)

const (
	// overdueAfter is how long the master must have waited for a replica's acknowledgement before the
	// leading sentinel considers the acknowledgement overdue.
	overdueAfter = 500 * time.Millisecond
	// longestProbeGap caps the time that one interval between probes of the master can add to a
	// replica's measured acknowledgement delay. After a longer interval, the master may have been
	// paused and unable to read acknowledgements. The replicas must not be blamed for that.
	longestProbeGap = 500 * time.Millisecond
)

// ackWait tracks how long the master has been waiting for an acknowledgement from one replica.
type ackWait struct {
	runID  string
	acked  int64
	owes   bool // the master was waiting for an acknowledgement at the last probe
	silent bool // the replica has not even sent the acknowledgement that is due every second
	waited time.Duration
}

// noteAcks updates, from the master's newest PROBE reply, how long the master has been waiting for
// each replica's acknowledgement:
//
//  1. A replica owes an acknowledgement while it is behind the master, or while the
//     acknowledgement that it sends every second (ackPace) is late.
//  2. The wait ends when the acknowledged offset rises, however far behind the replica still is.
//  3. The waiting time does not grow while a command blocks the master, or while the replica receives
//     or applies one large command or transaction. A slow command must not cause healthy replicas to be
//     dropped.
//  4. After a wait of down-after plus ackPace, the replica is no longer considered up (acksStopped),
//     and stops counting toward write-acks. The exception is a replica that is reading (reading.go).
//     If its machine is known to drop large packets, overdueAfter is enough.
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
			s.wake(askSlowly) // schedule another check, because a probe reply in which only offsets changed does not wake the sentinel's loop
		}
	}
}

// next returns w updated with a new probe of the master. r is the master's report on the replica, end
// is the master's replication offset, and gap is the time since the previous probe. working is true if
// the replica is busy with a large command.
func (w ackWait) next(r protocol.Replica, end int64, gap time.Duration, working bool) ackWait {
	lag := time.Duration(r.Lag) * time.Millisecond
	next := ackWait{runID: r.RunID, acked: r.Acked, silent: lag > ackPace+ackPace/4}
	next.owes = r.Acked < end || next.silent
	switch {
	case w.runID != r.RunID && next.silent: // first measurement: start from the reported lag, so that a silent replica does not seem to have recovered
		next.waited = lag
	case w.runID == r.RunID && w.owes && next.owes && r.Acked <= w.acked:
		next.acked, next.waited = w.acked, w.waited+gap
		if working {
			// The replica reports that it is busy for one second after it last received bytes, even if
			// the transfer has stalled. So the waiting time still grows while the replica is busy, but
			// only to just under a second.
			next.waited = min(next.waited, max(w.waited, ackPace-askSlowly))
		}
	}
	return next
}

// worksOnUnit reports whether the replica is busy receiving or applying the command or transaction
// that follows the offset acked.
func (n *node) worksOnUnit(acked int64, now time.Time) bool {
	return n.answers(now) && n.probe.Vitals.Working && n.probe.Offset <= acked
}

// answers reports whether the node's last PROBE reply is recent enough to use.
func (n *node) answers(now time.Time) bool {
	return n.probe != nil && !n.down && n.refused == 0 && now.Sub(n.probedAt) <= freshFor
}

// ackWaitFor returns how long the master has been waiting for an acknowledgement from the replica at
// addr. It ignores measurements from an earlier epoch or an earlier process at that address.
func (s *step) ackWaitFor(addr string) ackWait {
	if w := s.a.progress.acks[addr]; s.a.progress.epoch == s.g.Epoch && w.runID == s.runID(addr) {
		return w
	}
	return ackWait{}
}

func (s *step) overdue(addr string) bool { return s.ackWaitFor(addr).waited >= overdueAfter+s.trips(1) }

func (s *step) acksLate(addr string) bool {
	return s.ackWaitFor(addr).waited >= s.g.Settings.DownAfter+ackPace || s.overdue(addr) && s.isClogged(addr)
}

// acksStopped reports whether a replica's acknowledgements are late without a slow read to explain it. A
// read keeps a replica up, but does not bring back one that already counts as gone.
func (s *step) acksStopped(addr string) bool {
	return s.acksLate(addr) && !(s.reading(addr) && s.g.Nodes[addr].Up)
}

// acksStoppedOf reports whether r, an entry in the master's list of replicas, has stopped
// acknowledging. It matches by run ID, because the master may know the replica under another address.
func (s *step) acksStoppedOf(r protocol.Replica) bool {
	return slices.ContainsFunc(s.g.Others(), func(addr string) bool { return s.runID(addr) == r.RunID && s.acksStopped(addr) })
}

// acknowledges reports whether a replica streams from the master and acknowledges in time.
func (s *step) acknowledges(addr string) bool {
	p := s.a.node(addr).probe
	return p != nil && s.online(p) && !s.overdue(addr)
}

// reportAcks reports the replicas that respond to the sentinels but send no acknowledgements to the master.
func (s *step) reportAcks(cs *protocol.Conditions) {
	for _, addr := range s.g.Others() {
		n := s.a.node(addr)
		if !s.acksStopped(addr) || !n.answers(s.now) || n.probe.Loading || s.reading(addr) {
			continue
		}
		advice := "check the network between them in both directions, and the replica's disk"
		if n.probe.Vitals.Blocked() {
			advice = "a long-running command is blocking the replica"
		}
		cs.Problemf("acks-stopped", "the master %s gets no acknowledgements from the replica %s: %s", s.g.Master.Addr, addr, advice)
		cs.About(addr)
	}
}
