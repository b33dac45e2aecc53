package failover

import (
	"cmp"
	"slices"

	"holdfast/election/internal/group"
)

// A node that shuts down cleanly says so in its replies, and a master then keeps serving for a moment.
// N is the number of replicas that must acknowledge a write, and the holders are the replicas that may.
// The rules:
//
//  1. A stopping master is replaced by a planned switchover (replaceStopping).
//  2. A stopping node is never chosen and never becomes a holder. Its position still counts toward the
//     choice, like that of a node that is loading (witness.go).
//  3. With N = 0 a master can stop with writes that no other node has. They are on its disk, so even a group
//     that accepts a loss at a crash waits for it (awaitsStopped), and prefers it when it returns
//     (withStoppedWrites).

// stopping reports whether the node's last PROBE reply said that it is shutting down.
func (n *node) stopping() bool { return n.probe != nil && n.probe.Stopping }

// replaceStopping begins a switchover if the master is shutting down and a replica can take over. A
// change of the holders completes first, so that the choice does not depend on a replica that has left.
func (s *step) replaceStopping() {
	g, m := s.g, s.a.node(s.g.Master.Addr)
	if !m.stopping() || m.lost || !m.masterOf(g) || g.Next != nil {
		return
	}
	if to, found := s.stayingReplica(); found {
		s.commit(&group.Switch{Epoch: g.Epoch, Candidate: to, Shutdown: s.a.Level >= group.LevelProgress})
		return
	}
	for _, addr := range g.Addrs() { // a replica may have connected since the last probes
		s.ask(addr)
	}
}

// stayingReplica returns the best replica to take over from a stopping master. One with a recent disk
// fault is the last resort.
func (s *step) stayingReplica() (to group.Master, found bool) {
	fit := func(addr string) bool { return s.canSeal(addr) && s.acknowledges(addr) }
	rested := func(addr string) bool { return fit(addr) && s.a.node(addr).rested() }
	addr := cmp.Or(s.candidate(rested), s.candidate(fit))
	if addr == "" {
		return to, false
	}
	return group.Master{Addr: addr, RunID: s.runID(addr), Epoch: s.g.Epoch}, true
}

// switchTarget returns the replica that the current switchover waits for, and whether it is gone. A
// stopping master cannot be chosen again, so another replica replaces a candidate that is gone.
func (s *step) switchTarget() (to group.Master, gone bool) {
	to = s.g.Candidate
	c := s.a.node(to.Addr)
	gone = c.down || c.refused > 0 || c.stopping() || s.runID(to.Addr) != to.RunID
	if !gone || !s.a.node(s.g.Master.Addr).stopping() {
		return to, gone
	}
	if other, found := s.stayingReplica(); found {
		return other, false
	}
	for _, addr := range s.caughtUp() { // this leader may be reconnecting to a replica that the master still reaches
		if addr != to.Addr && s.g.Holders.Has(s.incarnation(addr)) {
			return group.Master{Addr: addr, RunID: s.runID(addr), Epoch: s.g.Epoch}, false
		}
	}
	return to, true
}

// lastReport returns the furthest position that this leader has heard from the last serving master, and
// whether that master was stopping.
func (a *Answers) lastReport(g *group.Group) (last sealedNode, heard bool) {
	switch m := a.node(g.Opened.Addr); {
	case m.sealed.RunID == g.Opened.RunID && m.sealed.Promised > g.Opened.Epoch:
		last.SealReply = m.sealed
		last.Stopping = last.Stopping || m.stopping()
	case m.probe != nil && m.probe.RunID == g.Opened.RunID:
		last.SealReply = m.probe.SealReply
	default:
		return last, false
	}
	if a.drained.epoch == last.DataEpoch {
		last.Offset = max(last.Offset, a.drained.offset)
	}
	return last, true
}

// awaitsStopped reports whether the choice of a master must wait for the last one, because that master
// needed no acknowledgements and may have stopped cleanly with writes that the sealed nodes lack.
//
// The leader does not wait for a master that it saw fail without a shutdown. It cannot tell how a master
// ended before its own term, as when the sentinels were stopped first. It then waits unless a holder
// has outlived that master, which lets its replicas catch up before it stops.
func awaitsStopped(g *group.Group, a *Answers, sealed []sealedNode) bool {
	if !asynchronous(g) || g.Opened.Epoch == 0 || a.Level < group.LevelProgress || lastMasterSealed(g, sealed) || a.drainedInto(g, sealed) {
		return false
	}
	switch last, heard := a.lastReport(g); {
	case heard && !last.Stopping:
		return false
	case heard && !last.covered(g, sealed):
		return true
	}
	return !slices.ContainsFunc(sealed, func(n sealedNode) bool { return g.Holders.Has(n.Incarnation) && !n.Restarted })
}

// lastMasterSealed reports whether the node of the last serving master has answered SEAL, with or
// without its data. Another member of the group that has moved to its address does not count.
func lastMasterSealed(g *group.Group, sealed []sealedNode) bool {
	return slices.ContainsFunc(sealed, func(n sealedNode) bool {
		knownAt := func(addr string) bool { return addr != n.addr && g.Nodes[addr].Incarnation == n.Incarnation }
		return n.addr == g.Opened.Addr && !slices.ContainsFunc(g.Addrs(), knownAt)
	})
}

// withStoppedWrites returns the last master instead of best if it has restarted with writes that best
// lacks. This matters with N = 0, where replica-priority otherwise ranks before the offset.
func withStoppedWrites(g *group.Group, a *Answers, sealed []sealedNode, best sealedNode) sealedNode {
	if old := restartedMaster(g, a, sealed); old != nil && old.eligible() && compareHistory(*old, best) > 0 {
		return *old
	}
	return best
}
