package failover

import (
	"cmp"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// Lease is a master's time-limited permission to serve. The master issues a nonce in its PROBE reply,
// and the leader grants the lease for that nonce. The lease runs from the time the nonce was issued,
// and expires slightly before the granted duration.
type Lease struct {
	Addr  string // the master's address
	RunID string
	Epoch uint64
	Nonce string
	For   time.Duration // duration of the lease; 0 means unlimited, and needs no nonce
	until time.Time     // latest possible expiry, on this sentinel's clock

	forReads bool // see rule 4 of leasing
}

// leasing tracks the leases that this leader has granted to the master. In these rules, N is the number of replicas
// that must acknowledge each write:
//
//  1. While N is 0, or is being changed to 0, a master serves only while it has a lease. The master
//     puts a nonce in its PROBE reply, and a lease granted for that nonce runs from the time the nonce
//     was issued.
//  2. The leader grants a lease only after raft has confirmed its leadership in a check that began
//     after the nonce arrived. In addition, the leader's state, which includes all entries of earlier
//     raft terms, must show that process as the serving master of this epoch (step.lease, Grant).
//  3. Before promoting another node, the leader waits for its own leases to expire, and for any that
//     earlier leaders may have granted. Their leadership checks preceded this leader's election, so
//     their leases expire at most the longest lease duration after the election (leaseLeft). The wait
//     is skipped only if the old master has stepped down by answering SEAL, has stopped accepting
//     writes and replicated them all to the chosen node, or was seen to exit by a sentinel on its
//     machine. Refused connections are not enough, because the old master may still serve existing
//     connections.
//  4. With write-acks-policy strict, a master whose holders are gone gets a lease for reads, which extends its read
//     time. It is as short as that time, because the next leader cannot know of it and must wait in any case.
type leasing struct {
	since       time.Time // when this leader began to manage the group; never before its election
	asked       time.Time // when this sentinel last asked raft to confirm that it is still the leader
	verifying   bool
	granted     Lease     // the latest lease for the master, approved after raft confirmed that this sentinel still leads
	until       time.Time // time by which all granted leases have expired
	forReadsAt  time.Time // time by which the nonces of all leases for reads were issued
	exitedRunID string    // run ID of a process known to have exited, or ""
	exitedAt    time.Time // when this leader learned of that
}

func (l *leasing) hasExited(runID string) bool { return runID != "" && l.exitedRunID == runID }

// renewals is the number of times that the master's lease is renewed per lease duration, so that one lost message does
// not let it expire.
const renewals = 4

// lease periodically renews the master's lease, if it needs one.
func (s *step) lease() {
	g, m, l := s.g, s.a.node(s.g.Master.Addr), &s.a.lease
	length, forReads := s.neededLease()
	if l.granted.forReads && !forReads {
		l.granted = Lease{}
	}
	if length == 0 || !m.masterOf(g) || l.verifying {
		return
	}
	pace := length / renewals
	fresh := l.granted.RunID == g.Master.RunID && l.granted.Epoch == g.Epoch
	if wait := l.asked.Add(pace).Sub(s.now); fresh && wait > 0 {
		s.wake(wait)
		return
	}
	if s.now.Sub(m.probedAt) > pace || m.probe.Nonce == l.granted.Nonce {
		s.ask(g.Master.Addr)
		return
	}
	l.asked, l.verifying = s.now, true
	s.plan.Actions = append(s.plan.Actions, Verify{Lease{
		Addr: g.Master.Addr, RunID: g.Master.RunID, Epoch: g.Epoch, Nonce: m.probe.Nonce,
		For: length, until: m.probedAt.Add(length), forReads: forReads,
	}})
}

// neededLease returns the length of the lease that has to be renewed, or 0.
func (s *step) neededLease() (length time.Duration, forReads bool) {
	g := s.g
	lacks := func(h *group.Holders) bool { return h != nil && s.confirming(*h) < h.N }
	switch {
	case g.Leased():
		return g.Settings.Lease, false
	case g.Settings.Strict && (lacks(&g.Holders) || lacks(g.Next)):
		return min(cmp.Or(g.Settings.Lease, protocol.MaxReadLease), protocol.MaxReadLease), true
	}
	return 0, false
}

// Verified records the result of asking raft whether this sentinel is still the leader (a Verify action). If it is,
// lease l may be sent to the master.
func (a *Answers) Verified(l Lease, leads bool) {
	a.lease.verifying = false
	if !leads {
		return
	}
	a.lease.granted = l
	if l.until.After(a.lease.until) {
		a.lease.until = l.until
	}
	if l.For <= protocol.MaxReadLease { // the master recognizes a lease for reads by its length
		a.lease.forReadsAt = l.until.Add(-l.For)
	}
}

// NoteProcessExit records that the node process with this run ID has exited. An exited master cannot
// serve clients, so a failover need not wait for its lease to expire.
func (a *Answers) NoteProcessExit(runID string, now time.Time) {
	if !a.lease.hasExited(runID) {
		a.lease.exitedRunID, a.lease.exitedAt = runID, now
	}
}

// Grant returns the lease to send to the master with each probe. ok is false if the master needs no lease, or none has
// been approved for it yet.
func (a *Answers) Grant(g *group.Group) (l Lease, ok bool) {
	switch l = a.lease.granted; {
	case !g.Leased() && !l.forReads:
		return Lease{}, false
	case g.Leased() && g.Settings.Lease == 0:
		return Lease{Addr: g.Master.Addr, RunID: g.Master.RunID, Epoch: g.Epoch}, true
	}
	return l, l.Nonce != "" && l.RunID == g.Master.RunID && l.Epoch == g.Epoch
}

// leaseLeft returns how long the old master's lease may still be valid. The next master must not be promoted before
// then.
func (s *step) leaseLeft() time.Duration {
	g, l := s.g, &s.a.lease
	if g.Holders.N > 0 || g.Opened.Epoch == 0 || g.LongestLease == 0 {
		return 0
	}
	if l.hasExited(g.Opened.RunID) || s.oldMasterSealed() {
		return 0
	}
	return max(l.until.Sub(s.now), l.since.Add(g.LongestLease).Sub(s.now))
}
