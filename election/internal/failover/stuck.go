package failover

import (
	"slices"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// A node cannot end a client's script that has written, or a command that is stuck. Only a restart frees it,
// which drops the data that it has in memory. The leader orders that restart if the node cannot have the only copy
// of an acknowledged write. In these rules, H is the set of replicas that count toward write-acks:
//
//  1. The master is never restarted. It is replaced first (scripts.go, stalls.go).
//  2. While a master serves, a node is restarted if it is not in H, and that master has all its acknowledged
//     writes (restartStuck).
//  3. If a failover cannot choose a master without the node, as with write-acks-policy strict, the node is restarted
//     once enough members of H have answered SEAL for one of them to have every acknowledged write (freeRefusing).

// restartStuck applies rule 2, and reports the nodes that must stay stuck. The master has answered lately.
func (s *step) restartStuck(cs *protocol.Conditions) {
	for _, addr := range s.g.Others() {
		n := s.a.node(addr)
		switch {
		case !n.needsRestart(s.now):
		case mayHaveOnlyCopy(s.g, n.probe.SealReply):
			cs.Problemf("engine-held", "%s is stuck in a client's request, and is not restarted because it may have the only copy of a write. "+
				"Wait for the request to end, or %s", addr, killAdvice)
			cs.About(addr)
		default:
			s.restart(addr)
		}
	}
}

// killAdvice is the remedy that works whatever a node is executing. SHUTDOWN and SIGTERM would wait for the request.
const killAdvice = "kill the node's process with SIGKILL, after which it has only the writes in its files"

// freeRefusing applies rule 3. It also kills the scripts that have not written, which keep nodes from answering SEAL.
func (s *step) freeRefusing() {
	g, sealed, have := s.g, sealedNodes(s.g, s.a), 0
	for _, n := range sealed {
		if g.Holders.Has(n.Incarnation) {
			have++
		}
	}
	if g.Holders.N == 0 || have < needed(g.Holders) || !hasConfirmedData(g, s.a, sealed) {
		return
	}
	for _, addr := range unsealed(g, sealed) {
		if n := s.a.node(addr); n.needsRestart(s.now) || n.runsAway() {
			s.restart(addr)
		}
	}
}

// needsRestart reports whether the node says that only a restart can free it.
func (n *node) needsRestart(now time.Time) bool {
	if !n.answers(now) {
		return false
	}
	endless := n.runsAway() && now.Sub(n.endlessSince) >= endlessFor
	return n.probe.Vitals.Restartable || endless && n.probe.ScriptWrote
}

func (s *step) restart(addr string) {
	s.call(addr, protocol.Request{Command: protocol.EndScript, Stuck: s.a.node(addr).probe.Vitals.Restartable})
}

// mayHaveOnlyCopy reports whether the group may need the data of a node that is not its serving master.
func mayHaveOnlyCopy(g *group.Group, n protocol.SealReply) bool {
	if g.Holders.Has(n.Incarnation) || g.Next != nil && g.Next.Has(n.Incarnation) {
		return true // the master could fail at any moment
	}
	lossless := g.LosslessFrom != 0 && g.LosslessFrom <= n.DataEpoch
	return !lossless && !isInherited(g, n)
}

// isInherited reports whether every later master began with the node's whole stream.
func isInherited(g *group.Group, n protocol.SealReply) bool {
	own := slices.IndexFunc(g.Starts, func(s group.Start) bool { return s.Epoch == n.DataEpoch })
	return own >= 0 && !slices.ContainsFunc(g.Starts[own+1:], func(s group.Start) bool { return s.Offset < n.Offset })
}
