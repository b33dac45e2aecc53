package failover

import (
	"slices"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// A node that has found damage in its files answers SEAL without data. Unlike a node whose directory was emptied, it
// may still have acknowledged writes that an operator can recover. The rules:
//
//  1. It is never chosen, and the choice treats it as missing. It may become a holder, through a full resync.
//  2. It counts as emptied if it cannot be the only node that has received a write (dispensable). The choice then
//     announces possible data loss unless the others prove that they have every write.

// damaged reports whether the node could not load its files because they are damaged.
func (n sealedNode) damaged() bool { return n.Damaged }

// splitDamaged separates the damaged nodes that count as missing from all other nodes that have sealed.
func splitDamaged(g *group.Group, answered []sealedNode) (present, absent []sealedNode) {
	for _, n := range answered {
		if n.damaged() && !n.dispensable(g, answered) {
			absent = append(absent, n)
		} else {
			present = append(present, n)
		}
	}
	return present, absent
}

// dispensable reports whether every write of the damaged node n has also reached one of the others, and nothing shows
// that this node has lost more than the unsynced end of its file:
//
//  1. Writes needed an acknowledgement, and no other node is damaged.
//  2. A node that can be chosen has data of the last epoch that served, and of the last that n could verify.
//  3. That node is the last master, or all other nodes have sealed with data. Any of them may have been the second copy.
func (n sealedNode) dispensable(g *group.Group, answered []sealedNode) bool {
	others := slices.DeleteFunc(slices.Clone(answered), sealedNode.damaged)
	all := len(answered) == len(g.Nodes) && !slices.ContainsFunc(others, func(o sealedNode) bool { return !o.hasGroupData(g) })
	replaces := func(o sealedNode) bool {
		recent := o.eligible() && !o.foreign(g) && o.DataEpoch >= max(1, g.Opened.Epoch, n.VerifiedEpoch)
		return recent && (all || lastMasterSealed(g, []sealedNode{o}))
	}
	return g.Holders.N > 0 && len(others) == len(answered)-1 && slices.ContainsFunc(others, replaces)
}

// sealedDamaged reports whether the node has answered this epoch's SEAL as damaged, so that waiting for it is useless.
func (n *node) sealedDamaged(epoch uint64) bool { return n.sealedEpoch == epoch && n.sealed.Damaged }

// damageAdvice tells the operator how to end a wait for the damaged nodes. It is "" if there are none.
func damageAdvice(g *group.Group, present, damaged []sealedNode) (text string) {
	if len(damaged) == 0 {
		return ""
	}
	if len(present)+len(damaged) < len(g.Nodes) {
		text += ". First start the nodes that are down, which may be enough"
	}
	if slices.ContainsFunc(present, sealedNode.eligible) {
		text += ". To continue with the data of the other nodes, run SENTINEL FAILOVER " + g.Name + protocol.PhraseForce + " on any sentinel"
	}
	text += ". To continue with the writes before the damage, stop that node, repair its file, and start it"
	for _, n := range damaged {
		text += ". At " + n.addr + ", " + n.Unfit
	}
	return text
}
