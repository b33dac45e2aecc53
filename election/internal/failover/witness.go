package failover

import (
	"cmp"
	"slices"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// A node that is still loading its data, or is unfit, seals like any other but cannot be chosen. It is a
// witness: its position bounds what it has acknowledged. The rules:
//
//  1. A witness counts as a sealed holder only if a node that can be chosen is at least as far. That
//     node then has every write that the witness has acknowledged.
//  2. A loading witness that is further counts as not sealed, so the choice waits if it needs that
//     node. It is asked again when the load has ended.
//  3. An unfit witness that is further counts as a node that has lost its data. Waiting would not
//     help: it needs a master to become fit.
//  4. An unfit witness never counts as the old master, because it may have dropped its data.

// covered reports whether rule 1 holds for a witness.
func (n sealedNode) covered(g *group.Group, sealed []sealedNode) bool {
	return slices.ContainsFunc(sealed, func(other sealedNode) bool {
		return other.eligible() && !other.foreign(g) && compareHistory(other, n) >= 0
	})
}

// eligible reports whether the node may be chosen.
func (n sealedNode) eligible() bool { return n.priority != 0 && n.CanLead() }

// withoutLoadersAhead applies rule 2.
func withoutLoadersAhead(g *group.Group, sealed []sealedNode) []sealedNode {
	return slices.DeleteFunc(slices.Clone(sealed), func(n sealedNode) bool { return n.Recovering && !n.covered(g, sealed) })
}

// vouching applies rules 3 and 4: it removes the names under which unfit nodes must not be counted.
func vouching(g *group.Group, sealed []sealedNode) []sealedNode {
	counted := slices.Clone(sealed)
	for i, n := range sealed {
		if n.Unfit == "" {
			continue
		}
		counted[i].RunID, counted[i].Predecessors = "", ""
		if !n.covered(g, sealed) {
			counted[i].Incarnation = ""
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
		if !n.CanLead() {
			text += "; " + n.addr + " cannot be chosen: " + cmp.Or(n.Unfit, "it is still loading")
		}
	}
	return text
}
