package failover

import (
	"slices"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// Before a master is chosen, the sentinels send each node SEAL, which makes the node reject earlier
// masters and report its replication position. A witness is a node that answers but cannot become
// master: it is still loading its data, is shutting down, or is unfit (it failed to apply a replicated
// command). Its reply is still useful, because it has acknowledged nothing beyond the reported position.
// The rules:
//
//  1. A witness counts toward the replies needed to choose a master only if a node that can become
//     master has at least as much data. That node then has every write that the witness has
//     acknowledged.
//  2. A witness with more data is treated as not having answered, so the choice waits if it needs that
//     reply. The witness's files may hold the only copy of a write, and a master with less data would
//     overwrite them. A loading node is asked again when it has finished loading.
//  3. An unfit witness never counts as the old master, because it may have dropped its data.

// covered reports whether some node that can become master has at least as much data as n, and
// therefore has every write that n acknowledged. Offsets from before the first epoch cannot be compared,
// so a new group compares histories (firstStart). If its nodes are too old for that, no node can substitute
// for its stopping master.
func (n sealedNode) covered(g *group.Group, sealed []sealedNode) bool {
	if (firstStart{g, sealed}).applies(g.Holders) {
		return !n.Recovering && slices.ContainsFunc(sealed, func(other sealedNode) bool { return other.eligible() && other.contains(n) })
	}
	hasEpoch := func(other sealedNode) bool { return other.DataEpoch > 0 }
	if n.Stopping && n.addr == g.Attempt.Prefer && g.Opened.Epoch == 0 && !slices.ContainsFunc(sealed, hasEpoch) {
		return false
	}
	return slices.ContainsFunc(sealed, func(other sealedNode) bool {
		return other.eligible() && !other.foreign(g) && compareHistory(other, n) >= 0
	})
}

// eligible reports whether the node may be chosen as the new master.
func (n sealedNode) eligible() bool { return n.priority != 0 && n.CanLead() }

// withoutWitnessesAhead filters the nodes that have answered in a failover. It drops each node that
// cannot become master but has more data than every node that can. Such a node may have the only copy
// of a write, so it is treated as not having answered.
func withoutWitnessesAhead(g *group.Group, sealed []sealedNode) []sealedNode {
	return slices.DeleteFunc(slices.Clone(sealed), func(n sealedNode) bool { return !n.CanLead() && !n.covered(g, sealed) })
}

// vouching returns a copy of the given nodes, and clears the run IDs of those that failed to apply a
// replicated command. A failover recognizes the old master by its run ID and assumes that it has every
// write. That would be wrong for these nodes, which may have dropped their data.
func vouching(sealed []sealedNode) []sealedNode {
	counted := slices.Clone(sealed)
	for i, n := range counted {
		if n.Unfit != "" {
			counted[i].RunID, counted[i].Predecessors, counted[i].Alone = "", "", protocol.Alone{}
		}
	}
	return counted
}

// noteAvailable makes the failover ask a witness for its replication position again (with SEAL) once it
// has loaded its data or aborted its shutdown. It does so by discarding the earlier reply.
func (n *node) noteAvailable() {
	loaded, resumed := n.sealed.Recovering && !n.probe.Recovering, n.sealed.Stopping && !n.probe.Stopping
	if n.sealedEpoch > 0 && (loaded || resumed) {
		n.sealedEpoch = 0
		delete(n.calls, protocol.Seal)
	}
}

// witnessesText returns a message suffix that names the nodes which cannot become master because they
// are loading or stopping, or failed to apply a command. It returns "" if there are none.
func witnessesText(sealed []sealedNode) (text string) {
	for _, n := range sealed {
		switch {
		case n.Recovering:
			text += "; " + n.addr + " cannot be chosen until it has loaded its data"
		case n.Stopping:
			text += "; " + n.addr + " is shutting down"
		case n.Unfit == olderRelease:
			text += "; " + n.addr + " cannot be chosen until it is upgraded: " + olderRelease
		case n.Unfit != "":
			text += "; " + n.addr + " cannot be chosen unless it is restarted from its files: " + n.Unfit
		}
	}
	return text
}
