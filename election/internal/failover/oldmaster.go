package failover

import (
	"slices"
	"time"

	"holdfast/election/internal/group"
)

// restartedMaster looks among the nodes that have answered in a failover for the last serving master,
// restarted with all its data on disk. It returns nil if there is no such node. A node has every write
// that this master acknowledged if all of these conditions hold:
//
//  1. The node reports that master's run ID as one of its own earlier processes. It does so only if it
//     can show that its disk has lost no data since then. In a lowered group, that master's append-only
//     file is enough (lowered.go).
//  2. Its data reaches that master's epoch. A master that was promoted just after a full resync may still
//     have had its former data on disk.
//  3. The node has the address at which that master was chosen, and all nodes with the same incarnation have answered.
//     A block-level copy of the disk would also satisfy condition 1, while the original may have continued to accept
//     writes.
//  4. Nothing shows that the sentinels' log is out of date. Otherwise later masters may have served, and
//     this node may be one of their replicas that lags.
func restartedMaster(g *group.Group, a *Answers, sealed []sealedNode) *sealedNode {
	if g.Attempt.Cause == group.ForPromise {
		return nil
	}
	for i, n := range sealed {
		chosenHere := func(s group.Start) bool { return s.Epoch == g.Opened.Epoch && s.Addr == n.addr }
		namesake := func(addr string) bool { return a.incarnation(g, addr) == n.Incarnation }
		if (n.Succeeds(g.Opened.RunID) || n.loggedAlone(g)) && n.DataEpoch >= g.Opened.Epoch && !n.foreign(g) &&
			slices.ContainsFunc(g.Starts, chosenHere) && !slices.ContainsFunc(unsealed(g, sealed), namesake) {
			return &sealed[i]
		}
	}
	return nil
}

// bootGrace is how long after its holders a master may start, and still count as having restarted with them.
const bootGrace = time.Second

// oldMasterGraceLeft returns how much longer the choice waits for the last master. A restarted holder has only its files,
// whose end may be missing unnoticed. If the master has restarted too, it has a second copy. Each holder begins the
// grace once in a phase, so that a bad connection cannot prolong it for ever.
func (s *step) oldMasterGraceLeft() (left time.Duration) {
	g, sealed, grace := s.g, sealedNodes(s.g, s.a), bootGrace
	if g.Opened.Epoch == 0 || g.Attempt.Cause == group.ForForce || lastMasterSealed(g, sealed) {
		return 0
	}
	if s.runID(g.Opened.Addr) != g.Opened.RunID { // it has restarted, and is loading its files
		grace = restartGrace
	}
	for _, n := range sealed {
		if !n.Restarted || !g.Holders.Has(n.Incarnation) {
			continue
		}
		since := &s.a.node(n.addr).restartSeenAt
		if since.Before(s.a.phase.at) {
			*since = s.now
		}
		left = max(left, grace-s.now.Sub(*since))
	}
	return left
}
