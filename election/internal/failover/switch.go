package failover

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// Errors of SENTINEL FAILOVER, with Redis's error codes.
var (
	ErrInProgress    = errors.New("INPROG Failover already in progress")
	ErrChanging      = errors.New("INPROG Failover cannot begin while the holders change (the replicas that acknowledge writes): try again in a moment")                                // transient: the set of replicas that acknowledge writes is changing
	ErrUnanswered    = errors.New("INPROG Failover cannot begin before a node has answered the sentinels: make sure that a node of the group is running and reachable, then try again") // transient, unless all nodes are down
	ErrNoGoodReplica = errors.New("NOGOODSLAVE No suitable replica to promote")
)

// Planned returns the command that carries out SENTINEL FAILOVER: a planned switchover, or an ordinary
// failover if the master is already down. With force, a group without a master stops waiting for
// missing nodes, even if acknowledged writes may be lost.
func Planned(g *group.Group, a *Answers, force bool, now time.Time) (group.Command, error) {
	s := &step{g: g, a: a, now: now}
	switch {
	case force && g.Epoch == 0 && !s.knowsGroup():
		return nil, ErrUnanswered
	case force && g.Epoch == 0 && s.groupInDoubt():
		return nil, errors.New("ERR " + s.differentGroups())
	case force && !g.Serving():
		return &group.Seal{From: g.Epoch, Epoch: max(g.Epoch, s.promised()) + 1, Cause: group.ForForce}, nil
	case g.Phase != group.Stable:
		return nil, ErrInProgress
	case a.node(g.Master.Addr).down:
		return &group.Seal{From: g.Epoch, Epoch: max(g.Epoch, s.promised()) + 1, Cause: group.ForAsked}, nil
	}
	addr := s.candidate(func(addr string) bool { return s.a.node(addr).rested() })
	switch {
	case addr == "":
		return nil, s.noGoodReplica()
	case g.Next != nil:
		return nil, ErrChanging
	}
	c := group.Master{Addr: addr, RunID: s.runID(addr), Epoch: g.Epoch}
	return &group.Switch{Epoch: g.Epoch, Candidate: c}, nil
}

// knowsGroup reports whether the sentinels know which group ID to send to the nodes, which reject any
// other ID. It is false until a node has answered, and while the nodes agree on an ID that newly
// bootstrapped sentinels have not adopted yet (see born).
func (s *step) knowsGroup() bool {
	answered := slices.ContainsFunc(s.g.Addrs(), func(addr string) bool { return s.a.node(addr).hello != nil })
	ids := s.groupIDs()
	return answered && (len(ids) != 1 || ids[0] == s.g.ID)
}

// noGoodReplica returns Redis's NOGOODSLAVE error, extended with the replicas that cannot be promoted
// because their disks failed recently.
func (s *step) noGoodReplica() error {
	var faulty []string
	for _, addr := range s.g.Others() {
		if !s.a.node(addr).rested() {
			faulty = append(faulty, addr)
		}
	}
	if faulty == nil {
		return ErrNoGoodReplica
	}
	return fmt.Errorf("%w: a disk failed within the last minute on %s", ErrNoGoodReplica, strings.Join(faulty, ", "))
}

// candidate returns the address of the replica to promote in a planned switchover, or "". Among the
// replicas that are up and satisfy the fit function, it chooses by data that does not differ (differs.go), then
// priority, then a clock that agrees with the master's, then offset, then run ID.
func (s *step) candidate(fit func(addr string) bool) string {
	var may []string
	for _, addr := range s.g.Others() {
		n := s.a.node(addr)
		if n.probe != nil && n.hello != nil && n.probe.Priority != 0 && s.up(addr) && s.online(n.probe) && !(s.reading(addr) && s.acksLate(addr)) && fit(addr) {
			may = append(may, addr)
		}
	}
	if len(may) == 0 {
		return ""
	}
	return slices.MinFunc(may, func(x, y string) int {
		p, q := s.a.node(x).probe, s.a.node(y).probe
		return cmp.Or(compareBool(p.Differs, q.Differs), cmp.Compare(p.Priority, q.Priority),
			compareBool(p.ClockSkewed, q.ClockSkewed), cmp.Compare(q.Offset, p.Offset), cmp.Compare(p.RunID, q.RunID))
	})
}

// switching carries out a planned switchover. It tells the master to stop accepting writes (DRAIN),
// and starts a new epoch once the candidate and the required number of replicas have acknowledged all
// writes, so that no client's reply is still withheld. A drained master never resumes writes in its
// old epoch: if the switchover does not succeed in time, an ordinary failover follows, in which the
// old master can be chosen again.
func (s *step) switching() {
	g, m := s.g, s.a.node(s.g.Master.Addr)
	if s.odown() {
		return
	}
	to, gone := s.switchTarget()
	if other, found := s.fallback(gone); found && (gone || !s.confirmed(to)) {
		to, gone = other, false
	}
	refused := protocol.RefusalOf(m.refusal(protocol.Drain, g.Epoch, 0)) != ""
	if gone || refused || s.inPhase() > s.drainLimit() {
		prefer := g.Master.Addr
		if g.Stall != nil && !gone && mayGoUndrained(g, g.Stall.Kind) {
			prefer = to.Addr
		}
		s.seal(max(g.Epoch, s.promised())+1, group.ForAbort, prefer, 0)
		return
	}
	s.wake(s.drainLimit() - s.inPhase() + time.Millisecond)
	s.lease() // keep renewing the master's lease, which it needs to send the remaining replies
	if s.a.drained.epoch != g.Epoch {
		s.call(g.Master.Addr, protocol.Request{Command: protocol.Drain})
		return
	}
	if s.confirmed(to) {
		s.seal(g.Epoch+1, group.ForSwitch, to.Addr, 0)
		return
	}
	s.ask(g.Master.Addr)
}

// awaitsCandidate reports whether a candidate that has caught up may still seal, as on a slow disk. Without it the old
// master might be chosen again. One that stalls or stops is replaced without that wait.
func (s *step) awaitsCandidate() bool {
	g := s.g
	if g.Attempt.Cause != group.ForSwitch || g.Stall != nil || s.a.node(g.Opened.Addr).stopping() {
		return false
	}
	n := s.a.node(g.Attempt.Prefer)
	return n.sealedEpoch != g.Epoch && n.maySealSoon(g.Epoch)
}

// drainLimit returns how long a switchover waits for the replicas to catch up with the master. The
// wait is shorter if the master is unreachable and replicas must acknowledge its writes. Such a master
// often cannot reach its replicas either, and giving up early loses no acknowledged write.
func (s *step) drainLimit() time.Duration {
	g, travel := s.g, s.trips(4) // DRAIN, the last writes, and the probes that show them
	if g.Stall != nil && g.Stall.Kind == group.Unreachable && g.Holders.N > 0 {
		return drainDeadline/10 + travel
	}
	return drainDeadline + travel
}

// confirmed reports whether the switchover candidate, and as many replicas as a write requires, have
// acknowledged the offset at which the master stopped accepting writes.
func (s *step) confirmed(to group.Master) bool {
	g, m := s.g, s.a.node(s.g.Master.Addr)
	if m.probe == nil || m.probe.RunID != g.Master.RunID || m.probedAt.Before(s.a.drained.at) {
		return false
	}
	var members memberCount
	candidate := false
	for _, r := range m.probe.Replicas {
		if r.Acked < s.a.drained.offset {
			continue
		}
		candidate = candidate || r.RunID == to.RunID
		members.here = append(members.here, r.Incarnation)
	}
	return candidate && members.count(g.Holders) >= g.Holders.N
}
