package failover

import (
	"slices"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// A node that is still loading its data, or is unfit, seals like any other but cannot be chosen. It is a
// witness: its position bounds what it has acknowledged. The rules:
//
//  1. A witness counts as a sealed holder only if a node that can be chosen is at least as far. That
//     node then has every write that the witness has acknowledged.
//  2. A witness that is further counts as not sealed, so the choice waits if it needs that node. Its
//     files may be the only copy of a write, and a master with less would replace them. A loading
//     node is asked again when the load has ended.
//  3. An unfit witness never counts as the old master, because it may have dropped its data.

// covered reports whether rule 1 holds for a witness.
func (n sealedNode) covered(g *group.Group, sealed []sealedNode) bool {
	return slices.ContainsFunc(sealed, func(other sealedNode) bool {
		return other.eligible() && !other.foreign(g) && compareHistory(other, n) >= 0
	})
}

// eligible reports whether the node may be chosen.
func (n sealedNode) eligible() bool { return n.priority != 0 && n.CanLead() }

// withoutWitnessesAhead applies rule 2.
func withoutWitnessesAhead(g *group.Group, sealed []sealedNode) []sealedNode {
	return slices.DeleteFunc(slices.Clone(sealed), func(n sealedNode) bool { return !n.CanLead() && !n.covered(g, sealed) })
}

// vouching applies rule 3: it removes the run ids of unfit nodes.
func vouching(sealed []sealedNode) []sealedNode {
	counted := slices.Clone(sealed)
	for i, n := range counted {
		if n.Unfit != "" {
			counted[i].RunID, counted[i].Predecessors = "", ""
		}
	}
	return counted
}

// noteLoaded forgets the answer to SEAL of a node whose load has ended since, so that it is asked again.
func (n *node) noteLoaded() {
	if n.sealedEpoch > 0 && n.sealed.Recovering && !n.probe.Recovering {
		n.sealedEpoch = 0
		delete(n.calls, protocol.Seal)
	}
}

// witnessesText says why witnesses cannot be chosen; "" if there are none.
func witnessesText(sealed []sealedNode) (text string) {
	for _, n := range sealed {
		switch {
		case n.Recovering:
			text += "; " + n.addr + " cannot be chosen until it has loaded its data"
		case n.Unfit != "":
			text += "; " + n.addr + " cannot be chosen unless it is restarted from its files: " + n.Unfit
		}
	}
	return text
}
