package failover

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// Limits of what a leader waits for.
const (
	freshFor      = time.Second            // a sentinel not heard for this long has no vote
	recheckFor    = 500 * time.Millisecond // then the question is put again
	sealGrace     = 300 * time.Millisecond // for nodes that may yet answer, once enough have sealed
	explainAfter  = 300 * time.Millisecond // waits shorter than this need no reason
	drainDeadline = 2 * time.Second        // of a planned switchover; below every sensible hold-timeout
)

// Step decides what to do next for a group that this sentinel leads. The rules,
// each kept by the function named:
//
//  1. Judge (odown). A failover begins when quorum sentinels that are heard say
//     that the master's present process is down, and say so again when asked
//     once more. With fast-down that nobody listens at its address will do, once
//     a replica says that its link broke. A wrong judgement costs a failover,
//     never data. A master that answers and does not serve is replaced too (stalls.go).
//  2. Commit the sealing of a new epoch before anything is asked of a node
//     (seal, drain). From then on the old epoch is granted nothing.
//  3. Seal every known node, the old master too (sealing). Only answers to this
//     epoch's SEAL, of processes that still run, take part in the choice.
//  4. Choose (choose.go) when those that sealed surely hold every answered
//     write, and no lease of the old master lasts any more (lease.go).
//  5. Commit the choice with its holders; then PROMOTE it and let the others
//     FOLLOW in the same moment (promoting).
//  6. Barrier: the new master serves when enough of those holders confirmed its
//     first record and, after that, raft has committed them (promoting, barrier.go).
//  7. The commit publishes the topology; the others, the old master when it
//     returns, follow (followers).
//  8. An attempt that does not get through begins again at the next epoch
//     (failed). Nothing but that changes between sealing and barrier.
//
// Holders change only while the group is stable (holders.go).
func Step(g *group.Group, a *Answers, now time.Time) Plan {
	s := &step{g: g, a: a, now: now}
	if p := (seenPhase{epoch: g.Epoch, phase: g.Phase, at: a.phase.at}); p != a.phase {
		p.at = now
		a.phase = p
		a.resetOnline(now)
	}
	s.forgetMoved()
	switch g.Phase {
	case group.Born:
		if s.idsCommitted() {
			s.born()
		}
	case group.Sealing:
		s.sealing()
	case group.Promoting:
		s.promoting()
	case group.Stable:
		s.stable()
	case group.Switching:
		s.switching()
	}
	s.see()
	return s.plan
}

// resetOnline gives every replica that was streaming the time to show that it streams from the
// new master.
func (a *Answers) resetOnline(now time.Time) {
	for _, n := range a.nodes {
		n.onlineAt = now
	}
}

// inPhase is how long this leader has seen the phase. Clocks of different sentinels are never
// compared: a new leader begins to count anew.
func (s *step) inPhase() time.Duration { return s.now.Sub(s.a.phase.at) }

func (s *step) seal(epoch uint64, cause group.Cause, prefer string, votes int) {
	s.commit(&group.Seal{From: s.g.Epoch, Epoch: epoch, Cause: cause, Prefer: prefer, Votes: votes})
}

// sealing asks every node for the promise, and chooses the master as soon as it may.
func (s *step) sealing() {
	if e := s.promised(); e > s.g.Epoch {
		s.seal(e+1, s.outdated(), s.g.Attempt.Prefer, 0)
		return
	}
	waiting := false
	for _, addr := range s.g.Addrs() {
		n := s.a.node(addr)
		if n.sealedEpoch == s.g.Epoch {
			continue
		}
		s.call(addr, protocol.Request{Command: protocol.Seal})
		waiting = waiting || n.maySealSoon(s.g.Epoch)
	}
	if left := sealGrace - s.inPhase(); waiting && left > 0 {
		s.wake(left)
		return
	}
	if left := unknownFor - s.inPhase(); s.g.Attempt.Cause == group.ForPromise && left > 0 {
		s.explainWait("the sentinels' log is out of date, perhaps restored from a backup: waiting a moment for nodes that it does not have")
		s.wake(left)
		return
	}
	if s.renameCopies() {
		return
	}
	c, reason := choose(s.g, s.a, s.inPhase())
	if left := s.leaseLeft(); c != nil && left > 0 && !(s.a.drained.epoch == s.g.Opened.Epoch && c.Loss == "") {
		s.wake(left)
		c, reason = nil, fmt.Sprintf("the lease of %s has not expired yet", s.g.Opened.Addr)
	}
	switch shared := s.sharedIncarnations(); {
	case c == nil:
		s.freeRefusing()
		s.explain(reason)
	case len(shared) > 0:
		s.commit(&group.See{Nodes: shared})
	case s.a.node(c.Addr).sealed.DataEpoch >= s.g.Epoch:
		// An epoch is used once: replicas could not tell two histories of the same one apart.
		s.commit(&group.Seal{From: s.g.Epoch, Epoch: s.a.node(c.Addr).sealed.DataEpoch + 1, Cause: s.g.Attempt.Cause, Prefer: s.g.Attempt.Prefer, Fewer: s.g.Attempt.Fewer})
	default:
		s.commit(c)
	}
}

// sharedIncarnations are the nodes whose incarnation belongs to another node, as the group
// knows. That has to be committed before the incarnation counts: the next leader may hear only
// one of the two nodes, and must not take it for the one that has confirmed.
func (s *step) sharedIncarnations() (nodes []group.Node) {
	for _, addr := range s.g.Addrs() {
		name := s.incarnation(addr)
		if name == "" || name == s.g.Nodes[addr].Incarnation {
			continue
		}
		for _, other := range s.g.Nodes {
			if other.Incarnation == name {
				v := s.view(addr)
				v.Incarnation = name
				nodes = append(nodes, v)
				break
			}
		}
	}
	return nodes
}

// renameCopies has one of two nodes that have sealed under the same incarnation take another.
// They run on copies of one disk, and could not both confirm the new master's first record. The
// node with less data is renamed, so that the other one has whatever that incarnation has
// confirmed. It returns true while it waits for an answer.
func (s *step) renameCopies() bool {
	sealed := sealedNodes(s.g, s.a)
	slices.SortStableFunc(sealed, func(a, b sealedNode) int { return compareHistory(b, a) })
	for i, n := range sealed {
		same := func(better sealedNode) bool { return better.Incarnation == n.Incarnation }
		if v := s.a.node(n.addr); v.hello != nil && v.hello.Can(protocol.CapRename) && slices.ContainsFunc(sealed[:i], same) {
			s.call(n.addr, protocol.Request{Command: protocol.Seal, Rename: true})
			return true
		}
	}
	return false
}

// maySealSoon reports whether the node may answer SEAL at any moment, so that a short wait may
// allow a better choice.
func (n *node) maySealSoon(epoch uint64) bool {
	if n.down || n.lost || n.plain || n.cannotSeal(epoch) {
		return false
	}
	err := n.refusal(protocol.Seal, epoch, 0)
	return protocol.RefusalOf(err) == ""
}

// promised is the highest epoch that a node is known to have promised.
func (s *step) promised() (e uint64) {
	for _, addr := range s.g.Addrs() {
		e = max(e, s.a.node(addr).promised)
	}
	return e
}

// promoting makes the chosen process the master, and waits until its holders have confirmed its
// first record.
func (s *step) promoting() {
	g, m := s.g, s.a.node(s.g.Master.Addr)
	if cause := s.failed(); cause != "" {
		s.commit(&group.Seal{From: g.Epoch, Epoch: max(g.Epoch, s.promised()) + 1, Cause: group.ForRetry, Prefer: g.Attempt.Prefer, Fewer: s.fewer()})
		return
	}
	switch {
	case !m.masterOf(g):
		next := g.Next
		s.call(g.Master.Addr, protocol.Request{
			Command: protocol.Promote, RunID: g.Master.RunID, HoldersVersion: next.Version, N: next.N, Members: next.Members,
		})
		if m.answered(protocol.Promote, g.Epoch, next.Version) {
			s.ask(g.Master.Addr)
		}
	case m.probe.HoldersVersion == g.Next.Version || m.probe.HoldersPending == g.Next.Version && m.probe.HoldersReady:
		s.commit(&group.Open{Epoch: g.Epoch, RunID: g.Master.RunID, Holders: g.Next.Version, ReplID: m.probe.ReplID, Synced: s.caughtUp()})
	default:
		s.ask(g.Master.Addr)
		s.explainWait(fmt.Sprintf("%s becomes the master once %d of its replicas have confirmed epoch %d%s", g.Master.Addr, g.Next.N, g.Epoch, s.loadingText()))
	}
	s.followers()
}

// masterOf reports whether the node has taken up the group's newest epoch.
func (n *node) masterOf(g *group.Group) bool {
	p := n.probe
	return p != nil && p.RunID == g.Master.RunID && p.Role == protocol.RoleMaster && p.Promised == g.Epoch && p.DataEpoch == g.Epoch
}

// failed says why the attempt cannot succeed; "" while it can.
func (s *step) failed() string {
	g, m := s.g, s.a.node(s.g.Master.Addr)
	err := m.refusal(protocol.Promote, g.Epoch, g.Next.Version)
	switch {
	case m.hello != nil && m.hello.RunID != g.Master.RunID:
		return "the chosen master restarted"
	case m.down || m.refused >= 2:
		return "the chosen master is gone"
	case protocol.RefusalOf(err) != "":
		return err.Error()
	case s.promised() > g.Epoch:
		return "a node has promised a higher epoch"
	case s.alive(g.Next.Members) < g.Next.N:
		return "too few of the chosen master's replicas are left"
	case s.unreached():
		return "the chosen master's replicas are loading, or cannot connect to it"
	}
	return ""
}

// alive counts the other nodes that may still be members: those that are not known to be gone,
// nor to have another incarnation. A new leader knows little, and must not take that for a
// failure.
func (s *step) alive(members []string) (alive int) {
	for _, addr := range s.g.Others() {
		n := s.a.node(addr)
		known := s.incarnation(addr)
		if !n.down && n.refused < 2 && (known == "" || slices.Contains(members, known)) {
			alive++
		}
	}
	return alive
}

// incarnation is that of the process that this leader has heard; "" if there was none.
func (s *step) incarnation(addr string) string {
	switch n := s.a.node(addr); {
	case n.probe != nil:
		return n.probe.Incarnation
	case n.sealedEpoch > 0:
		return n.sealed.Incarnation
	}
	return ""
}

// odown begins a failover when the sentinels agree that the master is down, and returns whether
// they do.
func (s *step) odown() bool {
	g, r := s.g, &s.a.recheck
	votes := g.Votes(func(id string) bool { return s.now.Sub(s.a.sentinels[id]) <= freshFor })
	if votes < g.Settings.Quorum {
		*r = recheck{}
		s.askWitnesses()
		return false
	}
	if r.runID != g.Master.RunID || s.now.Sub(r.at) > recheckFor {
		*r = recheck{runID: g.Master.RunID, at: s.now, down: map[string]bool{}}
		s.plan.Actions = append(s.plan.Actions, Recheck{Addr: g.Master.Addr, RunID: g.Master.RunID})
		s.wake(recheckFor)
		return true
	}
	again := g.Votes(func(id string) bool { return r.down[id] })
	if again >= g.Settings.Quorum {
		s.seal(g.Epoch+1, group.ForODown, "", again)
	}
	return true
}

// askWitnesses asks the replicas whether they have lost the master, when connections from this
// sentinel to it are refused (fast-down).
func (s *step) askWitnesses() {
	m := s.a.node(s.g.Master.Addr)
	if !s.g.Settings.FastDown || m.refused == 0 {
		return
	}
	for _, addr := range s.g.Others() {
		if s.a.node(addr).probedAt.Before(m.lostAt) {
			s.ask(addr)
		}
	}
}

// stable does what a group with a serving master needs.
func (s *step) stable() {
	g, m := s.g, s.a.node(s.g.Master.Addr)
	if s.odown() {
		return
	}
	if m.obeysOthers {
		s.explain(g.Master.Addr + otherSentinelsText(g.Name))
		return
	}
	if e := s.promised(); e > g.Epoch {
		s.seal(e+1, group.ForPromise, g.Master.Addr, 0)
		return
	}
	if p := m.probe; p != nil && p.RunID == g.Master.RunID && m.probedAt.After(s.a.phase.at) && !m.masterOf(g) {
		s.seal(g.Epoch+1, group.ForRetry, g.Master.Addr, 0) // it will not become master of this epoch again
		return
	}
	s.followers()
	s.remark = cmp.Or(s.scripts(), s.disks(), s.degradedByLoading())
	if !s.stalls() {
		s.holders()
	}
	s.lease()
	s.retain()
}

// followers has every other node follow the master: after a promotion, and whenever a node
// returns that follows another one, or none.
func (s *step) followers() {
	g := s.g
	for _, addr := range g.Others() {
		n := s.a.node(addr)
		if n.plain || n.probeRefusal != "" || s.follows(addr) {
			continue
		}
		if host, port, err := net.SplitHostPort(g.Master.Addr); err == nil {
			s.call(addr, protocol.Request{Command: protocol.Follow, Host: host, Port: port})
		}
	}
}

// follows reports whether a node is known to follow the master. SEAL has ended its replication,
// so a probe proves it only if the node was told to follow in this epoch, or is connected.
func (s *step) follows(addr string) bool {
	n := s.a.node(addr)
	p := n.probe
	if p == nil {
		return n.promised == 0 // nothing known yet: its first probe will tell
	}
	told := n.answered(protocol.Follow, s.g.Epoch, 0)
	if told && n.probedAt.Before(n.calls[protocol.Follow].at) {
		s.ask(addr)
		return true
	}
	linked := p.Link == protocol.LinkUp || p.Link == protocol.LinkSync
	return p.Role == protocol.RoleReplica && p.Promised == s.g.Epoch && p.MasterAddr == s.g.Master.Addr && (told || linked)
}

// explain commits what the group waits for, once the wait is long enough to matter.
func (s *step) explain(reason string) {
	if left := explainAfter - s.inPhase(); left > 0 {
		s.wake(left)
		return
	}
	if reason != s.g.Reason {
		s.commit(&group.Explain{Epoch: s.g.Epoch, Reason: reason})
	}
}

func (s *step) explainWait(reason string) {
	if s.inPhase() > explainAfter {
		s.explain(reason)
	}
}
