package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"holdfast/backend/protocol"
	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
	"holdfast/election/topology"
)

// groupStatus is what the parts of a group say about it. All are asked at the same time.
type groupStatus struct {
	group     string
	topology  *topology.Topology
	err       error // why there is no topology
	here      bool  // the parts run on this machine: one that does not answer is down
	nodes     []view.Node
	sentinels []view.Sentinel
	proxies   []view.Proxy
	strangers []*protocol.StrangerError // sentinels of another group, whose word does not count

	lastFailover *view.Failover // nil: none is known
}

// askGroup asks the parts in state. If state names no nodes, it asks those of the topology.
func askGroup(ctx context.Context, group string, state *up.State) *groupStatus {
	p := &groupStatus{group: group, here: len(state.Nodes) > 0}
	sentinels := addrs(state.Sentinels)
	var asked sync.WaitGroup
	asked.Go(func() { p.topology, p.strangers, p.err = view.CompareTopologies(ctx, sentinels, group) })
	asked.Go(func() { p.lastFailover = view.LastFailover(ctx, sentinels, group) })
	asked.Go(func() {
		p.sentinels = view.All(sentinels, func(addr string) view.Sentinel { return view.AskSentinel(ctx, addr) })
	})
	asked.Go(func() {
		p.proxies = view.All(addrs(state.Proxies), func(addr string) view.Proxy { return view.InspectProxy(ctx, addr) })
	})
	if len(state.Nodes) == 0 {
		asked.Wait()
		if p.err == nil {
			state.Nodes = processes(view.Members(p.topology))
		}
	}
	p.nodes = view.All(addrs(state.Nodes), func(addr string) view.Node { return view.AskNode(ctx, addr) })
	asked.Wait()
	return p
}

// judge says how the group is, what it waits for, and whether all is well: the group has a
// master that serves, and sentinels that can replace it. The first case that applies decides:
// while no sentinel leads, what the sentinels say about the group is out of date.
func (p *groupStatus) judge() (standing, waits string, well bool) {
	t := p.topology
	switch trouble := p.trouble(); {
	case trouble != "":
		return "no sentinel leads", trouble, false
	case t.Phase != topology.Stable:
		return string(t.Phase), t.Reason, false
	case p.here && p.isSilent(t.Master.Addr):
		return "the master does not answer", "the sentinels replace it once they find it down as well", false
	case len(p.proxies) > 0 && !slices.ContainsFunc(p.proxies, func(x view.Proxy) bool { return x.Err == nil || isRefused(x.Err) }):
		return "no proxy answers", "the nodes serve, but clients cannot reach them: start a proxy again", false
	}
	return string(t.Phase), t.Reason, true
}

// trouble is why the sentinels can replace no master, if all that answer say so.
func (p *groupStatus) trouble() (text string) {
	for _, s := range p.ownSentinels() {
		if s.Err == nil && s.Trouble == "" {
			return ""
		}
		if s.Err == nil {
			text = s.Trouble
		}
	}
	return text
}

// isSilent reports whether the node at addr did not answer.
func (p *groupStatus) isSilent(addr string) bool {
	return slices.ContainsFunc(p.nodes, func(n view.Node) bool { return n.Addr == addr && n.Err != nil && !isRefused(n.Err) })
}

// printGroup prints how the group is, and returns whether all is well.
func printGroup(w io.Writer, p *groupStatus) bool {
	if p.err != nil {
		fmt.Fprintf(w, "group %s: %v\n", p.group, p.err)
		if !slices.ContainsFunc(p.sentinels, func(s view.Sentinel) bool { return s.Err == nil || isRefused(s.Err) }) {
			fmt.Fprintln(w, "  waits: no sentinel answers, so a master that fails is not replaced: start the sentinels again, each with its own file and dir")
		}
		p.findings().print(w)
		return false
	}
	t := p.topology
	standing, waits, well := p.judge()
	master := "no master"
	if t.Master.Addr != "" {
		master = "master " + t.Master.Addr
		if p.isSilent(t.Master.Addr) {
			master += " (no answer)"
		}
	}
	degraded := ""
	if t.Degraded {
		degraded = " (degraded: replicas are missing)"
	}
	found := p.findings()
	if well && found.err() != nil {
		standing, well = standing+" but impaired", false
	}
	fmt.Fprintf(w, "group %s: %s, epoch %d, %s, write-acks %d%s\n", t.Group, standing, t.Epoch, master, t.WriteAcks, degraded)
	if waits != "" {
		fmt.Fprintf(w, "  waits: %s\n", waits)
	}
	found.print(w)
	printPast(w, p, time.Now())
	return well
}
