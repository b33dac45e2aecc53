package verdict

import (
	"cmp"
	"slices"
)

// failover tells whether the group would serve again after the loss of the master's machine. The rules are
// those of the sentinels (choose, in election/internal/failover), applied to what would remain:
//
//  1. The sentinels are a majority and a quorum, and one of them reaches the others and the replicas.
//  2. A replica that may be promoted can seal.
//  3. Unless write-acks is set to 0, so many holders can seal that one of them has every acknowledged write.
//  4. The new master has enough replicas for write-acks-policy strict, and for min-replicas-to-write.
//  5. Every replica that may be chosen could hold the data.
//  6. The leading sentinel has shown that it can commit.
//  7. If the master acknowledges writes alone, a holder replicates. A new leader would otherwise wait for the master,
//     which may have stopped cleanly.
//
// With promotion = available, rules 3 and 7 hold a failover up only for failover-timeout.
func (g *group) failover(quorum Verdict) Verdict {
	t, lost := g.Topology, g.machineOf(&g.master)
	switch {
	case !quorum.Holds():
		return No.because("the sentinels have no quorum")
	case !t.Serves():
		return No.because("no master serves now")
	case g.master.isPlain():
		return No.because("the master is not a Holdfast node")
	case len(g.replicas) == 0:
		return No.because("the group has no replica")
	}
	voters := g.usable(lost)
	if voters < g.needed() {
		return No.because("without the master's machine %s, %d of %d sentinels could vote, and a failover needs %d%s", lost.host, voters, len(g.voters), g.needed(), g.absentees())
	}
	excuse := func(n *node) string {
		if lost.has(n) {
			return "shares the master's machine"
		}
		return g.notSealing(n)
	}
	seals := func(n *node) bool { return excuse(n) == "" }
	remaining := g.countReplicas(func(n *node) bool { return !lost.has(n) && g.notReplicating(n) == "" })
	candidates := g.countReplicas(func(n *node) bool { return seals(n) && n.mayLead() })
	sealing, needed := g.holdersAmong(seals), max(1, g.holders-t.WriteAcks+1)
	minReplicas := 0 // each node has its own setting, and any candidate may be chosen
	for _, n := range g.replicas {
		if seals(&n) && n.mayLead() {
			minReplicas = max(minReplicas, n.minReplicas())
		}
	}
	small := slices.IndexFunc(g.replicas, func(n node) bool { return seals(&n) && n.mayLead() && g.isTooSmall(&n) })
	lossless := t.WriteAcks > 0 && sealing >= needed
	waits := !lossless && (t.WriteAcks > 0 || sealing == 0)
	switch {
	case candidates == 0:
		return No.because("no replica could become the master%s", g.excuses(func(n *node) string { return cmp.Or(excuse(n), "has replica-priority 0") }))
	case t.WriteAcks == 0 && g.writeAcks > 0 && !g.available:
		return No.because("the master acknowledges writes alone, so a failover would wait for it%s", g.excuses(excuse))
	case t.WriteAcks > 0 && !lossless && !g.available:
		return No.because("to lose no acknowledged write, a failover needs %d of the %s that confirm writes, and would have %d%s", needed, count(g.holders, "replica"), sealing, g.excuses(excuse))
	case g.strict && candidates-1 < g.writeAcks:
		return No.because("a new master would have %s, and write-acks-policy strict needs %d%s", count(candidates-1, "replica"), g.writeAcks, g.excuses(excuse))
	case g.countReplicas(func(n *node) bool { return seals(n) && n.mayLead() && g.lacksOtherZone(n, seals) }) > 0:
		return No.because("a new master would have no replica in another zone, which write-acks-policy strict needs%s", g.excuses(excuse))
	case remaining-1 < minReplicas:
		return No.because("a new master would have %s, and min-replicas-to-write is %d%s", count(remaining-1, "replica"), minReplicas, g.excuses(excuse))
	case small >= 0:
		n := &g.replicas[small]
		return No.because("the data exceeds the maxmemory of the replica %s (%s), which as the master would refuse writes or evict keys: raise its maxmemory to the master's, or give it replica-priority 0",
			n.Addr, n.Info["maxmemory_human"])
	case !g.hasConnectedLeader(g.survivors(lost), seals), g.countReplicas(func(n *node) bool { return seals(n) && n.mayLead() && g.isHidden(n) }) > 0:
		return Unknown.because("%s", g.brokenLink(g.survivors(lost), seals))
	case waits && !g.available:
		return Unknown.because("no replica is known to have kept up with the master, so a failover may wait for the master%s", g.excuses(excuse))
	case g.unproven() != "":
		return Unknown.because("%s", g.unproven())
	case voters == g.needed() && !g.placementKnown():
		return Unknown.because("only if no sentinel shares the master's machine: a failover needs all %d that can vote%s", voters, g.absentees())
	}
	v := Yes.because("%s can take over", count(candidates, "replica"))
	if lost.node != "" {
		v.Reason += " from the master's process; the whole group is on one host"
	}
	if waits {
		v.Reason += ", perhaps only after failover-timeout"
	}
	if !lossless {
		v.Reason += "; the latest writes could be lost"
	}
	return v
}

// isTooSmall reports whether the data exceeds a replica's maxmemory. With the master's limit, a replica of a full
// cache is no worse off than the master. The master's usage counts, because a replica may have evicted keys itself.
func (g *group) isTooSmall(n *node) bool {
	m, limit := g.master.Info, n.Info.Int("maxmemory")
	lower := limit > 0 && (m.Int("maxmemory") == 0 || limit < m.Int("maxmemory"))
	return lower && m.Int("used_memory")-m.Int("mem_not_counted_for_evict")-m.Int("mem_clients_normal") > limit
}

func (g *group) countReplicas(is func(*node) bool) (n int) {
	for i := range g.replicas {
		if is(&g.replicas[i]) {
			n++
		}
	}
	return n
}
