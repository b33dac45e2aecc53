package status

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

// groupStatus holds the replies of all components of a group.
type groupStatus struct {
	group     string
	topology  *topology.Topology
	err       error // why there is no topology
	local     bool  // the components run on this machine, so one that does not respond is down
	nodes     []view.Node
	sentinels []view.Sentinel
	proxies   []view.Proxy
	strangers []*protocol.StrangerError // sentinels of another group; their reports are ignored

	lastFailover *view.Failover // the most recent failover; nil if none is known
}

// askGroup concurrently queries the components that the state argument lists. If no data nodes are
// listed, it gets their addresses from the topology that the sentinels report.
func askGroup(ctx context.Context, group string, state *up.State) *groupStatus {
	p := &groupStatus{group: group, local: len(state.Nodes) > 0}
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

// assess returns a summary of the group's state and what the group is waiting for. The group is
// healthy if a master is serving and a failover would be possible. The check for a missing sentinel
// leader must come first, because without a leader the topology that the other cases use may be stale.
func (p *groupStatus) assess() (summary, waits string, healthy bool) {
	t := p.topology
	switch trouble := p.trouble(); {
	case trouble != "":
		return "no sentinel leads", trouble, false
	case t.Phase != topology.Stable:
		return string(t.Phase), t.Reason, false
	case p.local && p.isSilent(t.Master.Addr):
		return "the master does not answer", "the sentinels will replace it once they also detect the failure", false
	case len(p.proxies) > 0 && !slices.ContainsFunc(p.proxies, func(x view.Proxy) bool { return x.Err == nil || isRefused(x.Err) }):
		return "no proxy answers", "the nodes are serving, but clients cannot reach them: start a proxy again", false
	}
	return string(t.Phase), t.Reason, true
}

// trouble returns the reason why no failover is possible, if every responding sentinel reports one.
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

// printGroup prints the summary and the findings, and reports whether the group is healthy.
func printGroup(w io.Writer, p *groupStatus) bool {
	if p.err != nil {
		fmt.Fprintf(w, "group %s: %v\n", p.group, p.err)
		if !slices.ContainsFunc(p.sentinels, func(s view.Sentinel) bool { return s.Err == nil || isRefused(s.Err) }) {
			fmt.Fprintln(w, "  waits: no sentinel answers, so no failover is possible: start the sentinels again, each with its own file and dir")
		}
		if slices.ContainsFunc(p.sentinels, func(s view.Sentinel) bool { return s.Err == nil && s.ID == "" }) {
			fmt.Fprintln(w, "  behind Redis Sentinel, status needs a running proxy: name one with --proxy")
		}
		p.findings().print(w)
		return false
	}
	t := p.topology
	summary, waits, healthy := p.assess()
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
	if healthy && found.err() != nil {
		summary, healthy = summary+" but impaired", false
	}
	fmt.Fprintf(w, "group %s: %s, epoch %d, %s, write-acks %d%s\n", t.Group, summary, t.Epoch, master, t.WriteAcks, degraded)
	if waits != "" {
		fmt.Fprintf(w, "  waits: %s\n", waits)
	}
	found.print(w)
	printLastFailover(w, p, time.Now())
	return healthy
}
