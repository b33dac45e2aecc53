package failover

import (
	"time"

	"holdfast/election/internal/group"
)

// forgetAbsent removes the nodes that have been gone for Answers.ForgetAfter, as SENTINEL RESET would. A
// node that returns later introduces itself and is added again. The rules:
//
//  1. The master serves, and as many holders as write-acks demands, but at least one, acknowledge its
//     writes. In a degraded group, a missing node may soon have the best remaining copy of the data.
//  2. For the whole time, no sentinel has reached the node and the master has not heard from it. A new
//     leader starts counting from zero.
//  3. A failover would not wait for the node (group.Group.Needs).
func (s *step) forgetAbsent() {
	if s.a.ForgetAfter == 0 {
		return
	}
	g := s.g
	for addr, n := range s.a.nodes {
		if _, known := g.Nodes[addr]; !known {
			n.absentSince = time.Time{} // otherwise a node that returns would be removed again before it is connected
		}
	}
	var gone []string
	for _, addr := range g.Others() {
		switch n := s.a.node(addr); {
		case !n.lost || !s.away(addr) || s.now.Sub(n.reachedAt) < freshFor || g.Needs(addr):
			n.absentSince = time.Time{}
		case n.absentSince.IsZero():
			n.absentSince = s.now
		case s.now.Sub(n.absentSince) >= s.a.ForgetAfter:
			gone = append(gone, addr)
		}
	}
	if len(gone) > 0 && g.Next == nil && !g.ZoneDegraded && s.confirming(g.Holders) >= max(1, g.Settings.WriteAcks) {
		s.commit(&group.Forget{Addrs: gone})
	}
}
