package verdict

import (
	"errors"
	"slices"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/topology"
)

// linkExpired is the kind of notice about an expired certificate with which components connect to each other. The
// component works on its open connections, but the group has a problem.
const linkExpired = "link-certificate-expired"

// findings collects the conditions that concern the group.
func (g *group) findings() (all []Finding) {
	add := func(from string, cs protocol.Conditions) {
		for _, c := range cs {
			if c.Group == "" || c.Group == g.Group {
				c.Problem = isProblem(c)
				all = append(all, Finding{from, c})
			}
		}
	}
	for _, s := range g.Sentinels {
		cs := protocol.ParseConditions(s.Info)
		if file := s.damagedFile(); file != "" {
			cs.Problemf(protocol.KindDamagedFile, "%s is damaged, and the sentinel waits for its repair (its log says why): %s", file, protocol.DamagedLogRemedy)
		}
		add("sentinel "+s.Addr, cs)
	}
	add("the sentinels", g.inferFromTopology())
	add("the sentinels", g.zoneConditions())
	for _, n := range g.nodes() {
		add("node "+n.Addr, g.conditionsOf(&n))
	}
	add("node "+g.master.Addr, g.siteConditions)
	for _, p := range g.Proxies {
		add(p.name(), p.Conditions)
	}
	return all
}

func (g *group) inferFromTopology() (cs protocol.Conditions) {
	if t := g.Topology; t.Serves() && g.lacksCopies() {
		cs.Problemf("copies-missing", "each write is confirmed by %s, fewer than write-acks asks for: bring the replicas back, or add a node; if the group is to stay this small, lower write-acks with SENTINEL SET",
			count(t.WriteAcks, "replica"))
		cs.About(g.Group).Began(time.Unix(g.state.Int("write_acks_time"), 0))
	}
	return cs
}

// reconnectGrace is how long a replica may be disconnected from its master before that is reported as
// a problem. Reconnecting to a reachable master takes less time.
const reconnectGrace = 5 * time.Second

// conditionsOf returns the conditions that a node reports. If none is a problem, it tries to infer one from
// the node's state, which also covers earlier releases that report no conditions.
func (g *group) conditionsOf(n *node) protocol.Conditions {
	cs, t := protocol.ParseConditions(n.Info), g.Topology
	if !t.Serves() || cs.Err() != nil {
		return cs
	}
	reply, _ := errors.AsType[resp.Error](n.Err)
	switch isMaster := n.Addr == g.master.Addr; {
	case isMaster && strings.HasPrefix(string(reply), "BUSY "):
		cs.Problemf("master-busy", "a script is blocking the master. If it has not written, SCRIPT KILL or FUNCTION KILL stops it; "+
			"otherwise wait for it to end or to reach busy-script-limit")
	case isMaster && (t.Code() == topology.WritesWait || n.Err == nil && n.acknowledging() < t.WriteAcks):
		cs.Problemf("writes-unconfirmed", "writes get no reply because too few replicas acknowledge them (write-acks is %d): bring the replicas back", t.WriteAcks)
	case n.follows() == g.master.Addr && g.master.Err == nil && n.unlinked() >= reconnectGrace:
		cs.Problemf("link-down", "has had no link to its master %s for %v: check the network between the two; its log has the reason", g.master.Addr, n.unlinked())
		cs.Began(n.ago(n.unlinked()))
	}
	return cs
}

// silentLag is the lag, in seconds, from which a replica counts as silent. An idle one acknowledges once a second.
const silentLag = 3

// acknowledging returns how many replicas a master hears from.
func (n *node) acknowledging() (replicas int) {
	for name := range n.Info {
		if index, is := strings.CutPrefix(name, "slave"); is && !strings.HasPrefix(index, "_") {
			if r := n.Info.Sub(name); r["state"] == "online" && r.Int("lag") < silentLag {
				replicas++
			}
		}
	}
	return replicas
}

// unlinked returns how long a replica has been disconnected from its master, or 0 while it syncs or loads.
func (n *node) unlinked() time.Duration {
	if n.Info["master_sync_in_progress"] != "0" || n.Info["loading"] != "0" {
		return 0
	}
	return time.Duration(n.Info.Int("master_link_down_since_seconds")) * time.Second
}

// problemText returns the first problem with its reporter, or "" if there are only notices.
func problemText(all []Finding) string {
	if i := slices.IndexFunc(all, func(f Finding) bool { return f.Problem }); i >= 0 {
		return all[i].From + ": " + all[i].Text
	}
	return ""
}
