package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"holdfast/backend/protocol"
)

// whole tells whether any one machine may be restarted now:
//
//  1. Every component runs in its role, the group serves, and nobody reports a problem of this group.
//  2. Every sentinel and every replica could take part in a failover, and each replica that may be promoted is a
//     holder, unless only its zone prevents that. A replica is connected before it is one.
//  3. The group would serve without any one of its machines. This is not asked of a group that is too small for
//     it, because waiting would not help.
func (g *group) whole(v *Verdicts) Verdict {
	if v.Absent != nil {
		return No.because("%v", v.Absent)
	}
	if !v.Serving.Holds() {
		return v.Serving
	}
	own := slices.DeleteFunc(slices.Clone(v.Findings), concernsStandby)
	if why := cmp.Or(problemText(own), g.unreliableSentinel(), g.unreliableNode(), g.goneProxy()); why != "" {
		return No.because("%s", why)
	}
	switch {
	case g.site.is(protocol.SiteCopying):
		return No.because("the copy of the source is incomplete, and a new master would begin it again")
	case !v.Quorum.Holds():
		return v.Quorum
	case len(g.replicas) == 0 || len(g.voters) < 3 || g.master.isPlain():
		return Yes.because("nothing is missing, but a group of %s and %s pauses while a machine restarts", count(len(g.replicas)+1, "node"), count(len(g.voters), "sentinel"))
	case !v.Failover.Holds():
		return v.Failover
	}
	if why := g.indispensable(); why != "" {
		return No.because("%s", why)
	}
	return Yes.because("any one machine may be restarted")
}

// absent returns an error that names a component that is not running in its role, or nil.
func (g *group) absent() error {
	if t := g.Topology; !t.Serves() {
		return fmt.Errorf("the group is in phase %s: %s", t.Phase, cmp.Or(t.Reason, "no master serves yet"))
	}
	for _, n := range g.nodes() {
		switch why := g.notReplicating(&n); {
		case n.Err == errNotAsked:
		case g.isStopped(n.Addr, n.Err):
			return fmt.Errorf("node %s is stopped", n.Addr)
		case n.Err != nil:
			return fmt.Errorf("node %s: %w", n.Addr, n.Err)
		case n.Addr == g.master.Addr && n.Info["role"] != "master":
			return fmt.Errorf("node %s is the group's master, and says that it is a replica", n.Addr)
		case n.Addr != g.master.Addr && why != "":
			return fmt.Errorf("node %s %s", n.Addr, why)
		}
	}
	for _, s := range g.Sentinels {
		if g.isStopped(s.Addr, s.Err) {
			return fmt.Errorf("sentinel %s is stopped", s.Addr)
		}
		if s.Err != nil {
			return fmt.Errorf("sentinel %s: %w", s.Addr, s.Err)
		}
		if s.Info["holdfast_raft_leader"] == "" {
			return fmt.Errorf("sentinel %s knows no leader: check that it can reach a majority of the sentinels", s.Addr)
		}
	}
	for _, p := range g.Proxies {
		if p.Err != nil {
			return fmt.Errorf("%s: %w", p.name(), p.Err)
		}
	}
	if g.lacksCopies() {
		return fmt.Errorf("writes are confirmed by %s, fewer than write-acks asks for", count(g.Topology.WriteAcks, "replica"))
	}
	return nil
}

// lacksCopies reports whether writes have fewer copies than were asked for. A single machine has all that it was
// given, although write-acks is above 0 there so that the group can grow.
func (g *group) lacksCopies() bool {
	return g.Topology.Degraded && !(len(g.replicas) == 0 && g.onOneHost())
}

// goneProxy describes a running machine of the group whose proxy no sentinel hears, or returns "". A caller that tests
// that proxy finds the fault itself, and all others must agree. A standalone proxy does not count: it may be retired.
func (g *group) goneProxy() string {
	for _, v := range g.voters {
		if !v.silent && slices.Contains(strings.Fields(g.state["proxy_gone"]), v.id) {
			return "no sentinel hears the proxy of the machine " + v.id + ": see the log there, and restart that machine"
		}
	}
	return ""
}

// unreliableSentinel describes a sentinel that the others cannot rely on, or returns "".
func (g *group) unreliableSentinel() string {
	if g.usable(nowhere) < len(g.voters) {
		return "not every sentinel can vote" + g.absentees()
	}
	for _, s := range g.Sentinels {
		switch state := s.lineOf("holdfast_group", g.Group); {
		case !slices.ContainsFunc(g.voters, func(v voter) bool { return v.id == s.id() }):
			return "the sentinel " + s.Addr + " has no vote yet"
		case state["epoch"] != g.state["epoch"] || state["holders_version"] != g.state["holders_version"]:
			return "the sentinel " + s.Addr + " has not caught up with the log"
		case s.Info["sentinel_tilt"] == "1":
			return "the sentinel " + s.Addr + " is in TILT mode"
		}
	}
	return g.brokenLink(g.voters, func(*node) bool { return true })
}

// unreliableNode describes a node that a failover cannot rely on, or returns "".
func (g *group) unreliableNode() string {
	switch m := &g.master; {
	case len(g.outside) > 0:
		return "the sentinels do not know the node " + g.outside[0].Addr + " yet"
	case m.isPlain():
		return ""
	case g.diskFails(m):
		return "the master " + m.Addr + " cannot write to its disk"
	case m.Info.Int("holdfast_holders_pending") != 0:
		return "the set of replicas that confirm writes is changing"
	}
	for _, n := range g.replicas {
		if why := g.notSealing(&n); why != "" && !n.isPlain() {
			return "the replica " + n.Addr + " " + why
		}
	}
	if holders, all := g.holdersAmong((*node).mayLead), g.countReplicas((*node).mayLead); holders+g.countReplicas(g.isSpare) < all {
		return fmt.Sprintf("the acknowledgements of only %d of %s count yet", holders, count(all, "replica"))
	}
	return ""
}

// indispensable describes a machine other than the master's without which the group would not serve, or could not
// adapt to the loss, or returns "".
func (g *group) indispensable() string {
	var all []machine
	for i := range g.replicas {
		all = append(all, g.machineOf(&g.replicas[i]))
	}
	for _, v := range g.voters {
		if len(v.hosts) > 0 && !g.onOneHost() {
			all = append(all, machine{host: v.hosts[0]})
		}
	}
	for _, lost := range all {
		stays := func(n *node) bool { return !lost.has(n) }
		switch {
		case g.usable(lost) < g.majority():
			return fmt.Sprintf("without %v, the sentinels would have no majority", lost)
		case g.lacksOtherZone(&g.master, stays):
			return fmt.Sprintf("without %v, no replica would remain outside the master's zone for write-acks-policy strict", lost)
		case g.strict && g.holdersAmong(stays)+g.countReplicas(func(n *node) bool { return stays(n) && g.isSpare(n) }) < g.writeAcks:
			return fmt.Sprintf("without %v, too few replicas would remain for write-acks-policy strict", lost)
		case g.countReplicas(stays) < g.master.minReplicas():
			return fmt.Sprintf("without %v, too few replicas would remain for min-replicas-to-write", lost)
		}
	}
	return ""
}
