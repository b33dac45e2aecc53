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

// What SENTINEL FAILOVER answers when it cannot be done, in Redis's words.
var (
	ErrInProgress    = errors.New("INPROG Failover already in progress")
	ErrChanging      = errors.New("INPROG Failover cannot begin while the holders change")   // passes by itself
	ErrUnanswered    = errors.New("INPROG Failover cannot begin before a node has answered") // passes, unless all are down
	ErrNoGoodReplica = errors.New("NOGOODSLAVE No suitable replica to promote")
)

// Planned returns the command that begins what SENTINEL FAILOVER asks for: a
// planned switchover, or an ordinary failover when the master is down already.
// force accepts loss, to get out of a wait that would not end.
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

// knowsGroup reports whether sentinels that were just founded know the id of the group that the nodes
// belong to: these obey nobody who names another. born takes it up.
func (s *step) knowsGroup() bool {
	answered := slices.ContainsFunc(s.g.Addrs(), func(addr string) bool { return s.a.node(addr).hello != nil })
	ids := s.groupIDs()
	return answered && (len(ids) != 1 || ids[0] == s.g.ID)
}

// noGoodReplica is Redis's answer. It names the replicas that are unfit only because of their
// disks.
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
	return fmt.Errorf("%w: less than a minute ago the disk did not work at %s", ErrNoGoodReplica, strings.Join(faulty, ", "))
}

// candidate is the replica that a planned switchover goes to: a fit one that is up, chosen by
// priority, offset and run id.
func (s *step) candidate(fit func(addr string) bool) string {
	var may []string
	for _, addr := range s.g.Others() {
		n := s.a.node(addr)
		if n.probe != nil && n.hello != nil && n.probe.Priority != 0 && s.up(addr) && s.online(n.probe) && fit(addr) {
			may = append(may, addr)
		}
	}
	if len(may) == 0 {
		return ""
	}
	return slices.MinFunc(may, func(x, y string) int {
		p, q := s.a.node(x).probe, s.a.node(y).probe
		return cmp.Or(cmp.Compare(p.Priority, q.Priority), cmp.Compare(q.Offset, p.Offset), cmp.Compare(p.RunID, q.RunID))
	})
}

// switching drains the master. It seals once the candidate and N holders have confirmed
// everything, so that every withheld reply has left. The master never resumes its epoch: if the
// switchover does not succeed in time, an ordinary choice at a higher epoch follows, in which
// the master takes part.
func (s *step) switching() {
	g, m := s.g, s.a.node(s.g.Master.Addr)
	if s.odown() {
		return
	}
	c := s.a.node(g.Candidate.Addr)
	gone := c.down || c.refused > 0 || s.runID(g.Candidate.Addr) != g.Candidate.RunID
	refused := protocol.RefusalOf(m.refusal(protocol.Drain, g.Epoch, 0)) != ""
	if gone || refused || s.inPhase() > drainLimit(g) {
		prefer := g.Master.Addr
		if g.Stall != nil && !gone && mayGoUndrained(g, g.Stall.Kind) {
			prefer = g.Candidate.Addr
		}
		s.seal(max(g.Epoch, s.promised())+1, group.ForAbort, prefer, 0)
		return
	}
	s.wake(drainLimit(g) - s.inPhase() + time.Millisecond)
	s.lease() // replies that were given under one have to leave
	if s.a.drained.epoch != g.Epoch {
		s.call(g.Master.Addr, protocol.Request{Command: protocol.Drain})
		return
	}
	if s.confirmed() {
		s.seal(g.Epoch+1, group.ForSwitch, g.Candidate.Addr, 0)
		return
	}
	s.ask(g.Master.Addr)
}

// drainLimit returns how long a switchover may drain. A master that the proxies have lost has often lost
// its replicas too, and while writes have holders the failover loses nothing without a drain.
func drainLimit(g *group.Group) time.Duration {
	if g.Stall != nil && g.Stall.Kind == group.Unreachable && g.Holders.N > 0 {
		return drainDeadline / 10
	}
	return drainDeadline
}

// confirmed reports whether the candidate and N holders have all data of the drained master.
func (s *step) confirmed() bool {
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
		candidate = candidate || r.RunID == g.Candidate.RunID
		members.here = append(members.here, r.Incarnation)
	}
	return candidate && members.count(g.Holders) >= g.Holders.N
}
