package failover

import (
	"slices"
	"strings"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// A node with the durable settings keeps its incarnation after a crash, and cannot tell if its append-only file has been
// truncated or replaced by an older version. It would then count for writes that it no longer has. So the leader counts
// holders, or a restarted master, only if a sealed node has all the data that is known to be confirmed.

// confirmedPosition returns a position that every successor of the last master must have. The raft log shows that the
// holders had that master's epoch record. The offset is known only to a leader that has probed the master.
func confirmedPosition(g *group.Group, a *Answers) protocol.Position {
	if a.confirmed.Epoch == g.Opened.Epoch {
		return a.confirmed
	}
	return protocol.Position{Epoch: g.Opened.Epoch}
}

// hasConfirmedData reports whether one of the sealed nodes has reached confirmedPosition. As in the ranking, data
// that seems to be another group's counts only if no node has any other.
func hasConfirmedData(g *group.Group, a *Answers, sealed []sealedNode) bool {
	confirmed := confirmedPosition(g, a)
	hasOwn := slices.ContainsFunc(sealed, func(n sealedNode) bool { return n.DataEpoch > 0 && !n.foreign(g) })
	return g.Opened.Epoch == 0 || slices.ContainsFunc(sealed, func(n sealedNode) bool {
		reached := protocol.Position{Epoch: n.DataEpoch, Offset: uint64(n.Offset)}
		return !reached.Before(confirmed) && !(hasOwn && n.foreign(g))
	})
}

// rollbackWait tells the operator why the choice waits, and whose disks to check.
func rollbackWait(g *group.Group, a *Answers, sealed []sealedNode) string {
	var suspects []string
	for _, n := range sealed {
		if n.addr == g.Opened.Addr || g.Holders.Has(n.Incarnation) {
			suspects = append(suspects, n.addr)
		}
	}
	return "promotion = safe: waiting for the other nodes, because after a restart the files lack writes that were acknowledged (check the disk of " +
		strings.Join(suspects, " and ") + ")" + missing(g, a, sealed) + recoveryAdvice(g, a, unsealed(g, sealed))
}
