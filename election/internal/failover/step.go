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

// Timeouts of a failover.
const (
	freshFor      = time.Second            // how long a sentinel's report or a node's PROBE reply is recent enough to count
	recheckFor    = 500 * time.Millisecond // interval at which the sentinels are asked again whether the master is still down
	sealGrace     = 300 * time.Millisecond // how long the choice of a master waits for nodes that may still answer SEAL
	explainAfter  = 300 * time.Millisecond // shorter waits are not reported to the operator
	drainDeadline = 2 * time.Second        // how long a planned switchover may wait for replicas; shorter than proxies normally hold requests (hold-timeout)
)

// Step decides the leader's next actions for a group. Each rule names the code that implements it:
//
//  1. Detect (odown). A failover begins when a quorum of reachable sentinels reports the master's current
//     process down, and confirms it when asked again. With fast-down, refused connections are enough once a
//     replica reports a broken link. A false positive costs a failover, never data. A master that responds
//     but does not serve is also replaced (stalls.go), as is one that shuts down (shutdown.go).
//  2. Commit the new epoch before sending anything to a node (seal, drain). From then on, the sentinels grant no lease
//     or promotion for the old epoch.
//  3. Send SEAL to every known node, including the old master, so that it rejects older epochs and
//     reports how much data it has (sealing). Only replies to this epoch's SEAL from
//     processes that are still running count.
//  4. Choose a master (choose.go) when the sealed nodes are certain to have every acknowledged write and
//     the old master's leases and its read time have ended (lease.go, readlease.go, readtime.go).
//  5. Commit the chosen master to the raft log, together with its holders. Then send PROMOTE to that node and FOLLOW to
//     the others in parallel (promoting).
//  6. Barrier: the new master serves only after enough holders have acknowledged its first replication
//     record, and that fact has been committed to the raft log (promoting, barrier.go).
//  7. The commit of rule 6 publishes the new topology to the proxies. All other nodes are told to
//     replicate from the new master, including the old master when it returns (followers).
//  8. A failed attempt restarts with the next epoch (failed). Nothing else changes between sealing and the
//     barrier. Attempts that make no progress back off (repeats.go).
//
// The set of replicas that acknowledge writes is otherwise changed only while no failover is in
// progress (holders.go).
func Step(g *group.Group, a *Answers, now time.Time) Plan {
	s := &step{g: g, a: a, now: now}
	if p := (seenPhase{epoch: g.Epoch, phase: g.Phase, at: a.phase.at}); p != a.phase {
		p.at = now
		a.phase = p
		a.resetOnline(now)
	}
	s.forgetMoved()
	s.recordZones()
	s.raiseFeatures()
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

// resetOnline treats every node as last seen replicating now. After a phase change, each replica thus
// has a full down-after period to connect to the new master.
func (a *Answers) resetOnline(now time.Time) {
	for _, n := range a.nodes {
		n.onlineAt = now
	}
}

// inPhase returns how long this leader has observed the current phase. A new leader starts from zero,
// because the clocks of different sentinels are never compared.
func (s *step) inPhase() time.Duration { return s.now.Sub(s.a.phase.at) }

func (s *step) seal(epoch uint64, cause group.Cause, prefer string, votes int) {
	s.commit(&group.Seal{From: s.g.Epoch, Epoch: epoch, Cause: cause, Prefer: prefer, Votes: votes})
}

// sealing sends SEAL to every node, which makes the node promise to reject older epochs and report how
// much data it has. It chooses the new master as soon as enough nodes have answered.
func (s *step) sealing() {
	if e := s.promised(); e > s.g.Epoch {
		s.seal(e+1, s.outdated(), s.g.Attempt.Prefer, 0)
		return
	}
	if s.claimsMaster() {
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
	if left := sealGrace + s.trips(1) - s.inPhase(); waiting && left > 0 {
		s.wake(left)
		return
	}
	if left := drainDeadline + s.trips(1) - s.inPhase(); left > 0 && (s.awaitsCandidate() || s.g.Attempt.Named && s.awaitsParty()) {
		s.wake(left)
		return
	}
	if left := max(s.oldReadsLeft(), s.oldMasterGraceLeft()); left > 0 {
		s.wake(left)
		return
	}
	if left := unknownFor - s.inPhase(); s.g.Attempt.Cause == group.ForPromise && left > 0 {
		s.explainWait("the sentinels' log is out of date, perhaps restored from a backup: waiting a moment for nodes that it does not have on record to contact the sentinels")
		s.wake(left)
		return
	}
	if s.awaitsZones() {
		s.wake(askSlowly)
		return
	}
	if s.renameCopies() {
		return
	}
	c, reason := choose(s.g, s.a, s.inPhase())
	if left := s.leaseLeft(); c != nil && left > 0 && !(s.a.drained.epoch == s.g.Opened.Epoch && c.Loss == "") {
		s.wake(left)
		c, reason = nil, fmt.Sprintf("the lease of %s has not expired yet: that old master may still be serving, so the failover waits", s.g.Opened.Addr)
	}
	switch shared := s.sharedIncarnations(); {
	case c == nil:
		s.freeRefusing()
		s.explain(reason)
	case len(shared) > 0:
		s.commit(&group.See{Nodes: shared})
	case s.a.node(c.Addr).sealed.DataEpoch >= s.g.Epoch:
		// The chosen node has data from this epoch number or a higher one, so move to an epoch above
		// it. Replicas could not distinguish two replication histories with the same epoch.
		cause := s.g.Attempt.Cause
		if cause == group.ForSwitch { // the log accepts that cause only once, at the end of the drain
			cause = group.ForAbort
		}
		s.commit(&group.Seal{From: s.g.Epoch, Epoch: s.a.node(c.Addr).sealed.DataEpoch + 1, Cause: cause, Prefer: s.g.Attempt.Prefer, Fewer: s.g.Attempt.Fewer})
	default:
		s.commit(c)
	}
}

// sharedIncarnations returns the nodes that report an incarnation which the raft state records for another node, as
// happens when a disk is copied. Acknowledgements are counted by incarnation, so the duplicate must be recorded in raft
// before the ID counts toward write-acks. Otherwise a later leader that reaches only one of the two nodes could wrongly
// assume that it is the node that acknowledged the writes. With zones every new ID is recorded first, so that the log
// shows the zone of each holder.
func (s *step) sharedIncarnations() (nodes []group.Node) {
	for _, addr := range s.g.Addrs() {
		name := s.incarnation(addr)
		if name == "" || name == s.g.Nodes[addr].Incarnation {
			continue
		}
		v := s.g.Nodes[addr]
		if slices.ContainsFunc(s.g.Addrs(), func(other string) bool { return s.g.Nodes[other].Incarnation == name }) {
			v = s.view(addr)
		} else if !s.g.Zoned() {
			continue
		}
		v.Incarnation = name
		nodes = append(nodes, v)
	}
	return nodes
}

// renameCopies handles two nodes that answered SEAL with the same incarnation because they run on copies of one disk.
// Their acknowledgements would count only once, so it tells the node with less data to take a new one. The other node
// has every write acknowledged under the old one. It returns true while waiting for the reply.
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

// maySealSoon reports whether the node may soon answer SEAL. If so, a short wait may allow a better choice of master.
func (n *node) maySealSoon(epoch uint64) bool {
	if n.down || n.lost || n.plain || n.cannotSeal(epoch) {
		return false
	}
	err := n.refusal(protocol.Seal, epoch, 0)
	return protocol.RefusalOf(err) == ""
}

// promised returns the highest epoch that any node is known to have accepted. That node rejects
// requests of lower epochs.
func (s *step) promised() (e uint64) {
	for _, addr := range s.g.Addrs() {
		e = max(e, s.a.node(addr).promised)
	}
	return e
}

// promoting sends PROMOTE to the chosen master and FOLLOW to the other nodes. Once enough replicas
// have acknowledged the new master's first replication record, it commits the end of the failover.
func (s *step) promoting() {
	g, m := s.g, s.a.node(s.g.Master.Addr)
	if s.giveUpChosen() {
		return
	}
	if cause := s.failed(); cause != "" {
		epoch := max(g.Epoch, s.promised()) + 1
		s.commit(&group.Seal{From: g.Epoch, Epoch: epoch, Cause: group.ForRetry, Prefer: g.Attempt.Prefer, Fewer: s.fewer(epoch)})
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
		once := fmt.Sprintf("%d of its replicas have confirmed epoch %d%s", g.Next.N, g.Epoch, s.loadingText())
		if len(g.Next.Members) == 0 {
			once = "it has written its append-only file, since no replica can confirm its writes"
		}
		s.explainWait(g.Master.Addr + " becomes the master once " + once)
	}
	s.followers()
}

// masterOf reports whether the node has become master of the group's latest epoch.
func (n *node) masterOf(g *group.Group) bool {
	p := n.probe
	return p != nil && p.RunID == g.Master.RunID && p.Role == protocol.RoleMaster && p.Promised == g.Epoch && p.DataEpoch == g.Epoch
}

// failed returns the reason why the promotion of the chosen master cannot succeed, or "" if it still
// can.
func (s *step) failed() string {
	g, m := s.g, s.a.node(s.g.Master.Addr)
	err := m.refusal(protocol.Promote, g.Epoch, g.Next.Version)
	switch _, known := g.Nodes[g.Master.Addr]; {
	case !known:
		return "the chosen master was forgotten or moved while the choice was being committed"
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

// alive counts the replicas that may still acknowledge writes for the chosen master. The argument lists the
// incarnations of the eligible replicas. A replica is left out only if it is known to be down or to have another ID,
// because a new leader must not treat missing information as a failure.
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

// incarnation returns the incarnation that the node at addr last reported to this leader, or "".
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
// one is beginning.
func (s *step) odown() bool {
	g, r := s.g, &s.a.recheck
	votes := g.Votes(func(id string) bool { return s.now.Sub(s.a.sentinels[id]) <= freshFor })
	if votes < g.Settings.Quorum {
		*r = recheck{}
		s.askWitnesses()
		return false
	}
	if s.postpones(whileServing) {
		*r, s.remark = recheck{}, disputedText(g)
		return false
	}
	if r.runID != g.Master.RunID || s.now.Sub(r.at) > recheckFor+s.trips(1) {
		*r = recheck{runID: g.Master.RunID, at: s.now, down: map[string]bool{}}
		s.plan.Actions = append(s.plan.Actions, Recheck{Addr: g.Master.Addr, RunID: g.Master.RunID})
		s.wake(recheckFor + s.trips(1))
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

// stable maintains a group whose master is serving.
func (s *step) stable() {
	g, m := s.g, s.a.node(s.g.Master.Addr)
	if s.odown() {
		return
	}
	if m.obeysOthers {
		s.explain(g.Master.Addr + otherSentinelsText(g.Name))
		return
	}
	if e := s.promised(); e > g.Epoch || m.aheadOfLog(g) {
		s.seal(e+1, group.ForPromise, g.Master.Addr, 0)
		return
	}
	if p := m.probe; p != nil && p.RunID == g.Master.RunID && m.probedAt.After(s.a.phase.at) && !m.masterOf(g) {
		s.seal(g.Epoch+1, group.ForRetry, g.Master.Addr, 0) // the master lost its role, and can regain it only in a new epoch
		return
	}
	s.followers()
	s.remark = cmp.Or(s.remark, s.scripts(), s.disks(), s.degradedByLoading())
	if !s.stalls() {
		s.holders()
		s.replaceStopping()
	}
	s.recordSite()
	s.lease()
	s.retain()
	s.announceFeatures()
	s.forgetAbsent()
}

// followers sends FOLLOW to every node that is not replicating from the master, after a promotion or when a
// node returns.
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

// follows reports whether the node at addr is assumed to replicate from the current master, and so
// needs no FOLLOW request. The master address that the node reports is not enough, because a failover
// (SEAL) stops replication. The node must also have accepted FOLLOW in this epoch, or be connected to
// the master.
func (s *step) follows(addr string) bool {
	n := s.a.node(addr)
	p := n.probe
	if p == nil {
		return n.promised == 0 // send no FOLLOW before the node's first PROBE reply, unless an error reply has already revealed its epoch
	}
	told := n.answered(protocol.Follow, s.g.Epoch, 0)
	if told && n.probedAt.Before(n.calls[protocol.Follow].at) {
		s.ask(addr)
		return true
	}
	linked := p.Link == protocol.LinkUp || p.Link == protocol.LinkSync
	return p.Role == protocol.RoleReplica && p.Promised == s.g.Epoch && p.MasterAddr == s.g.Master.Addr && (told || linked)
}

// explain commits a message that tells operators what the group is waiting for. It does so only after
// the current phase has lasted explainAfter.
func (s *step) explain(reason string) {
	if left := s.explainLeft(); left > 0 {
		s.wake(left)
		return
	}
	if reason != s.g.Reason {
		s.commit(&group.Explain{Epoch: s.g.Epoch, Reason: reason})
	}
}

// explainLeft leaves a phase the time for its round trips, because the entry with the message would delay the next one.
func (s *step) explainLeft() time.Duration { return explainAfter + s.trips(connectTrips) - s.inPhase() }

func (s *step) explainWait(reason string) {
	if s.explainLeft() < 0 {
		s.explain(reason)
	}
}
