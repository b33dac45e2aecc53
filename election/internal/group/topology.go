package group

import (
	"reflect"

	"holdfast/election/topology"
)

// Topology returns what proxies need to know about the group. During a failover, the result still has the epoch of the
// last master that served, because that master's replicas may still answer reads.
func (g *Group) Topology() *topology.Topology {
	t := &topology.Topology{
		Group:     g.Name,
		Epoch:     g.Opened.Epoch,
		Version:   g.Version,
		Phase:     g.phase(),
		Reason:    g.Reason,
		Master:    topology.Node{Addr: g.Opened.Addr, RunID: g.Opened.RunID, Up: g.Serving()},
		Replicas:  []topology.Node{},
		WriteAcks: g.Holders.N,
		Degraded:  g.Degraded,
		Floating:  g.Floating,

		ReasonCode: topology.CodeOf(g.Reason),
	}
	if t.Epoch > 0 { // omit the group ID until there has been a master: it may still change, which would raise the topology's Version here but not on older sentinels
		t.GroupID = g.ID
	}
	if t.Phase != topology.Failover { // so they change only with the phase, and Version stays the same as on older sentinels
		t.LosslessFrom, t.Planned = g.LosslessFrom, g.Planned
	}
	if t.Master.Addr == "" {
		t.Master.Addr = g.Master.Addr
	}
	for _, addr := range g.Addrs() {
		if addr != t.Master.Addr {
			n := g.Nodes[addr]
			t.Replicas = append(t.Replicas, topology.Node{Addr: addr, RunID: n.RunID, Up: n.Up})
		}
	}
	return t
}

func (g *Group) phase() topology.Phase {
	switch g.Phase {
	case Stable:
		return topology.Stable
	case Switching:
		return topology.Switching
	}
	return topology.Failover
}

// number sets g.Version. It increments the previous version only if the topology has changed, so that
// other state changes are not sent to the proxies.
func (g *Group) number(before *Group) {
	if before == nil {
		g.Version = 1
		return
	}
	g.Version = before.Version
	if !reflect.DeepEqual(g.Topology(), before.Topology()) {
		g.Version++
	}
}
