package failover

import (
	"slices"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// pastCutoff reports whether the missing nodes provably have no write that the sealed nodes lack. That a node is no
// holder proves nothing: it may have received and synced writes that the others lost in a power failure. The rules:
//
//  1. The last master has returned at its address with its cutoff, for the log's latest holders. Other holders would
//     show that the log or the master's disk was rolled back.
//  2. Every receiver that the cutoff names has sealed, and a node that can be chosen has data beyond the cutoff.
//  3. No sealed node can have had a role in a later epoch. The holders had passed the cutoff before it was stored, so
//     a successor that the log has lost would be one of these nodes, even if its data no longer shows that.
//  4. The missing nodes are down, and ran 0.3.0 or later, which takes the stream only from the master itself.
//  5. Nothing shows that the log is a copy or out of date (stalelog.go).
//  6. A missing node would have become a holder if it had returned. Otherwise rule 1 could not notice that a rollback
//     of the master's disk has brought a removed cutoff back.
func pastCutoff(g *group.Group, a *Answers, sealed []sealedNode) bool {
	if a.Restored || g.Attempt.Cause == group.ForPromise || len(laterHolders(g, a, sealed)) > 0 {
		return false
	}
	var cutoff protocol.Cutoff
	var master string
	var here []string
	for _, n := range sealed {
		p := a.node(n.addr).probe
		if p == nil || n.LastRoleEpoch == 0 || n.LastRoleEpoch > g.Opened.Epoch {
			return false
		}
		here = append(here, protocol.Receiver(p.NodeID, n.addr))
		if slices.ContainsFunc(g.Starts, func(s group.Start) bool { return s.Epoch == g.Opened.Epoch && s.Addr == n.addr }) {
			cutoff, master = n.Cutoff, n.addr
		}
	}
	away := func(receiver string) bool { return !slices.Contains(here, receiver) }
	passes := func(n sealedNode) bool {
		return n.eligible() && !n.foreign(g) && n.DataEpoch == g.Opened.Epoch && n.Offset > cutoff.Offset
	}
	awaited := func(addr string) bool {
		mayBeNoHolder := g.Nodes[addr].Priority == 0 || g.Zoned() && g.Beside(master, addr)
		return mayBeNoHolder || !a.node(addr).down || a.node(addr).obeysOthers || a.knownLevel(g, addr) < protocol.Release030Level
	}
	return cutoff.RunID == g.Opened.RunID && cutoff.HoldersVersion == g.LastVersion &&
		!slices.ContainsFunc(cutoff.Names(), away) && slices.ContainsFunc(sealed, passes) && !slices.ContainsFunc(unsealed(g, sealed), awaited)
}
