package view

import (
	"context"
	"slices"
	"sync"
	"time"

	"holdfast/backend/netio/resolver"
	"holdfast/backend/protocol"
	"holdfast/conf"
	"holdfast/election/topology"
	"holdfast/election/verdict"
)

// Group holds the replies of a group's components.
type Group struct {
	Name      string
	Topology  *topology.Topology
	Err       error                     // why there is no topology
	Strangers []*protocol.StrangerError // sentinels of another group; their reports are ignored
	Nodes     []Node
	Sentinels []Sentinel
	Proxies   []Proxy

	otherTimings map[string]protocol.Timings // see AskTimings
}

// AskGroup queries the given nodes and sentinels, and the others that the topology lists. The caller adds the proxies.
func AskGroup(ctx context.Context, name string, nodes, sentinels []string) Group {
	g := askListed(ctx, name, nodes, sentinels)
	if g.Err != nil {
		return g
	}
	var asked sync.WaitGroup
	if members := Members(g.Topology); len(without(members, nodes)) > 0 {
		asked.Go(func() {
			g.Nodes = append(g.Nodes, askNodes(ctx, without(members, nodes))...)
			slices.SortStableFunc(g.Nodes, func(a, b Node) int { return slices.Index(members, a.Addr) - slices.Index(members, b.Addr) })
		})
	}
	if len(g.Answering()) < len(g.Topology.Sentinels) {
		for _, s := range askSentinels(ctx, name, without(g.Topology.Sentinels, sentinels)) {
			// A sentinel may be listed already under another address. The leader names those that are silent.
			if verdict.IsRejection(s.Err) || s.Err == nil && !slices.ContainsFunc(g.Sentinels, func(known Sentinel) bool { return known.ID == s.ID }) {
				g.Sentinels = append(g.Sentinels, s)
			}
		}
	}
	asked.Wait()
	return g
}

// askListed queries only the given nodes and sentinels. It does so again if out-of-date DNS answers may have led
// it to the wrong machines.
func askListed(ctx context.Context, name string, nodes, sentinels []string) Group {
	g := askOnce(ctx, name, nodes, sentinels)
	if g.Err == nil && followRedirects(g.Topology) {
		return askOnce(ctx, name, nodes, sentinels)
	}
	return g
}

// followRedirects makes this process dial the nodes that have moved as the group's components do. It reports
// whether DNS has given it a former address of one.
func followRedirects(t *topology.Topology) (stale bool) {
	known := resolver.Default.Known()
	for _, text := range t.Redirects {
		r, _ := protocol.ParseRedirect(text)
		resolver.Default.Redirect(r.Host, r.To, r.From)
		stale = stale || slices.ContainsFunc(known[r.Host], func(ip string) bool { return slices.Contains(r.From, ip) })
	}
	return stale
}

func askOnce(ctx context.Context, name string, nodes, sentinels []string) Group {
	g := Group{Name: name}
	var asked sync.WaitGroup
	asked.Go(func() { g.Topology, g.Strangers, g.Err = CompareTopologies(ctx, sentinels, name) })
	asked.Go(func() { g.Nodes = askNodes(ctx, nodes) })
	g.Sentinels = askSentinels(ctx, name, sentinels)
	asked.Wait()
	return g
}

func askNodes(ctx context.Context, addrs []string) []Node {
	return All(addrs, func(addr string) Node { return AskNode(ctx, addr) })
}

func askSentinels(ctx context.Context, group string, addrs []string) []Sentinel {
	return All(addrs, func(addr string) Sentinel { return inspectSentinel(ctx, addr, verdict.SentinelQueries(group)) })
}

func without(all, some []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(addr string) bool { return slices.Contains(some, addr) })
}

// Answering returns the addresses of the group's own sentinels that have answered.
func (g *Group) Answering() (addrs []string) {
	for _, s := range g.Sentinels {
		if s.Err == nil && !g.isStranger(s.Addr) {
			addrs = append(addrs, s.Addr)
		}
	}
	return addrs
}

func (g *Group) isStranger(addr string) bool {
	return slices.ContainsFunc(g.Strangers, func(e *protocol.StrangerError) bool { return e.Addr == addr })
}

// Judge returns the verdicts on the group.
func (g *Group) Judge() verdict.Verdicts {
	f := verdict.Facts{Group: g.Name, Now: time.Now(), Version: conf.Version, Topology: g.Topology, IPs: resolver.Default.Known(), OtherTimings: g.otherTimings}
	for _, n := range g.Nodes {
		f.Nodes = append(f.Nodes, verdict.Node{Addr: n.Addr, Err: n.Err, Info: n.info})
	}
	for _, s := range g.Sentinels {
		if !g.isStranger(s.Addr) {
			f.Sentinels = append(f.Sentinels, verdict.Sentinel{Addr: s.Addr, Err: s.Err, Info: s.info, Replies: s.replies})
		}
	}
	for _, p := range g.Proxies {
		judged := verdict.Proxy{Addr: p.Addr, Err: p.Err, Version: p.Version, Refusal: p.Refusal, Conditions: p.Conditions, Timings: p.Timings}
		if len(p.Shards) == 1 {
			judged.Master = p.Shards[0].Master
		}
		f.Proxies = append(f.Proxies, judged)
	}
	return verdict.Judge(f)
}

// Whole returns an error that names one of the given components that is not running in its role, or nil. If nodes
// is empty, it checks the nodes that the sentinels know. This is the part of the verdict "whole" that a drill waits
// for: it does not ask that the group could survive the drill.
func Whole(ctx context.Context, group string, nodes, sentinels, proxies []string) error {
	g := askListed(ctx, group, nodes, sentinels)
	if g.Err != nil {
		return g.Err
	}
	if len(nodes) == 0 {
		g.Nodes = askNodes(ctx, Members(g.Topology))
	}
	g.Proxies = All(proxies, func(addr string) Proxy { return AskProxy(ctx, addr) })
	return g.Judge().Absent
}

// Members returns the addresses of all nodes of a group, the master's first.
func Members(t *topology.Topology) []string {
	var all []string
	if t.Master.Addr != "" {
		all = append(all, t.Master.Addr)
	}
	for _, r := range t.Replicas {
		all = append(all, r.Addr)
	}
	return all
}
