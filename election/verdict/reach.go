package verdict

import "slices"

// The sentinels and nodes may all reach the leader and the master, and yet not each other. Nothing fails until the
// master's machine is lost, and then no failover succeeds. So the verdicts also ask whom each sentinel reaches.

// survivors returns the voters that could take part in a failover after the loss of a machine.
func (c *council) survivors(lost machine) []voter {
	return slices.DeleteFunc(slices.Clone(c.voters), func(v voter) bool { return v.unusable != "" || lost.runs(v) })
}

// hasConnectedLeader reports whether one of the voters reaches all replicas for which wanted returns true, and has
// contact in both directions with enough of the others to lead a failover.
func (g *group) hasConnectedLeader(voters []voter, wanted func(*node) bool) bool {
	return slices.ContainsFunc(voters, func(leader voter) bool {
		votes := 0
		for _, v := range voters {
			if !slices.Contains(leader.unreachedVoters, v.id) && !slices.Contains(v.unreachedVoters, leader.id) {
				votes++
			}
		}
		return votes >= g.needed() && g.countReplicas(func(n *node) bool { return wanted(n) && slices.Contains(leader.unreachedNodes, n.Addr) }) == 0
	})
}

// isHidden reports whether only voters on a replica's own machine reach it. They could choose it, and nobody could follow.
func (g *group) isHidden(n *node) bool {
	others := g.survivors(g.machineOf(n))
	return len(others) > 0 && !slices.ContainsFunc(others, func(v voter) bool { return !slices.Contains(v.unreachedNodes, n.Addr) })
}

// brokenLink describes one of the voters that does not reach another, or a node for which wanted returns true.
// It returns "" if there is none.
func (g *group) brokenLink(voters []voter, wanted func(*node) bool) string {
	const advice = ": if this lasts, check the network between the two for losses and delays, and the passwords"
	for _, v := range voters {
		for _, other := range voters {
			if slices.Contains(v.unreachedVoters, other.id) {
				return "the sentinel " + v.id + " does not reach the sentinel " + other.id + advice
			}
		}
		for _, n := range g.nodes() {
			if wanted(&n) && slices.Contains(v.unreachedNodes, n.Addr) {
				return "the sentinel " + v.id + " does not reach the node " + n.Addr + advice
			}
		}
	}
	return ""
}
