package failover

import (
	"slices"

	"holdfast/election/internal/group"
)

// restartedMaster returns the sealed node that runs on the complete disk of the last master that
// served, or nil. Such a node has every write that this master answered, if all of these hold:
//
//  1. It names that master's process as a predecessor, which it does only while it has the proof
//     that its disk lost nothing since.
//  2. Its data reaches that master's epoch. A master that was promoted just after a full resync may
//     still have had its former data on disk.
//  3. It has the address at which that master was chosen, and no node with its incarnation is
//     missing. A copy below the file system carries the proof along, while the original may have
//     continued to answer writes.
//  4. Nothing shows that the sentinels' log is out of date. Otherwise later masters may have served,
//     and this node may be one of their replicas that lags.
func restartedMaster(g *group.Group, a *Answers, sealed []sealedNode) *sealedNode {
	if g.Attempt.Cause == group.ForPromise {
		return nil
	}
	for i, n := range sealed {
		chosenHere := func(s group.Start) bool { return s.Epoch == g.Opened.Epoch && s.Addr == n.addr }
		namesake := func(addr string) bool { return a.incarnation(g, addr) == n.Incarnation }
		if n.Succeeds(g.Opened.RunID) && n.DataEpoch >= g.Opened.Epoch && !n.foreign(g) &&
			slices.ContainsFunc(g.Starts, chosenHere) && !slices.ContainsFunc(unsealed(g, sealed), namesake) {
			return &sealed[i]
		}
	}
	return nil
}
