package failover

import (
	"fmt"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// SizeAdvice returns notices about settings that do not fit the size of the group, as happens when it
// has grown or shrunk. The sentinels never change these settings themselves, because write-acks trades
// latency for safety. The rules:
//
//  1. A majority of the sentinels survives the loss of f = (machines-1)/2 machines. The nodes do so only
//     with write-acks of at least f: otherwise the lost nodes may have the only copies of a write, and
//     the failover waits for them.
//  2. After that loss, the remaining sentinels must still reach the quorum.
//  3. The nodes must be able to give write-acks acknowledgements. With write-acks-policy strict they
//     must also do so without the master, or no failover can end.
//
// A group with write-acks 0 has chosen to risk its last writes, and gets no advice.
func SizeAdvice(g *group.Group, sentinels int) (cs protocol.Conditions) {
	if !g.Serving() || g.Settings.WriteAcks == 0 {
		return nil
	}
	nodes := 0
	for _, n := range g.Nodes {
		if n.Priority != 0 {
			nodes++
		}
	}
	acks, losses, majority := g.Settings.WriteAcks, (min(nodes, sentinels)-1)/2, sentinels/2+1
	set := func(name string, value int) string { return fmt.Sprintf("SENTINEL SET %s %s %d", g.Name, name, value) }
	switch {
	case acks < losses:
		commands := set("write-acks", losses)
		if g.Settings.Quorum != majority {
			commands += " and " + set("quorum", majority)
		}
		cs.Noticef("write-acks-low", "with write-acks %d, a failover may wait for the operator if %d of the %d nodes are lost at once%s. To survive that, run %s on any sentinel",
			acks, losses, nodes, map[bool]string{true: " in different zones"}[g.Zoned()], commands)
	case losses > 1 && g.Settings.Quorum > sentinels-losses:
		cs.Noticef("quorum-high", "with quorum %d, no failover begins if %d of the %d sentinels are lost. To survive that, run %s on any sentinel",
			g.Settings.Quorum, losses, sentinels, set("quorum", majority))
	case acks > 1 && (acks >= nodes || g.Settings.Strict && acks == nodes-1):
		cs.Noticef("write-acks-high", "write-acks %d needs %d nodes after the loss of the master, and %d would be left. Add nodes, or run %s on any sentinel",
			acks, acks+1, max(0, nodes-1), set("write-acks", max(1, (nodes-1)/2)))
	}
	return cs
}
