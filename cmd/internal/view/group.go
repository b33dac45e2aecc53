package view

import (
	"context"
	"maps"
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

	topologies   map[string]*topology.Topology // of each sentinel, by address
	otherTimings map[string]protocol.Timings   // see AskTimings
}

// AskGroup queries the given nodes and sentinels, and the others that the topology lists. The result does not depend on
// which of the sentinels are given, even if those are cut off from the rest. The caller adds the proxies.
func AskGroup(ctx context.Context, name string, nodes, sentinels []string) Group {
	g := askListed(ctx, name, nodes, sentinels)
	if g.Err != nil {
		return g
	}
	var others Group
	var asked sync.WaitGroup
	if unasked := without(g.Topology.Sentinels, sentinels); len(unasked) > 0 && len(g.Answering()) < len(g.Topology.Sentinels) {
		asked.Go(func() { others = askOnce(ctx, name, nil, unasked) })
	}
	g.askMembers(ctx)
	asked.Wait()
	maps.Copy(g.topologies, others.topologies)
	if newest := g.newestTopology(others.Sentinels); newest != g.Topology {
		g.Topology = newest
		g.askMembers(ctx)
		g.sortNodes()
	}
	g.addSentinels(others.Sentinels)
	g.markStrangers()
	return g
}

// newestTopology returns g.Topology, or a newer one that one of the sentinels has of the same group.
func (g *Group) newestTopology(sentinels []Sentinel) *topology.Topology {
	newest := g.Topology
	for _, s := range sentinels {
		if t := g.topologies[s.Addr]; g.Monitors(s.Addr) && t.Newer(newest) {
			newest = t
		}
	}
	return newest
}

// markStrangers records the sentinels that monitor another group than the one of g.Topology.
func (g *Group) markStrangers() {
	g.Strangers = nil
	for _, s := range g.Sentinels {
		if g.isStranger(s.Addr) {
			got := g.topologies[s.Addr].GroupID
			g.Strangers = append(g.Strangers, &protocol.StrangerError{Addr: s.Addr, Component: "sentinel", Got: got, Want: g.Topology.GroupID})
		}
	}
}

// askMembers queries the nodes of the topology that g lacks.
func (g *Group) askMembers(ctx context.Context) {
	unasked := slices.DeleteFunc(Members(g.Topology), func(addr string) bool {
		return slices.ContainsFunc(g.Nodes, func(n Node) bool { return n.Addr == addr })
	})
	if len(unasked) > 0 {
		g.Nodes = append(g.Nodes, askNodes(ctx, unasked)...)
		g.sortNodes()
	}
}

func (g *Group) sortNodes() {
	members := Members(g.Topology)
	slices.SortStableFunc(g.Nodes, func(a, b Node) int { return slices.Index(members, a.Addr) - slices.Index(members, b.Addr) })
}

// addSentinels adds the replies at the further addresses that the topology lists. A sentinel of g may be among them,
// under another address, and then gets the listed one. So a silent address counts as a sentinel of its own only if every
// sentinel that has answered has done so at its listed address.
func (g *Group) addSentinels(others []Sentinel) {
	listed, all := g.Topology.Sentinels, slices.Concat(g.Sentinels, others)
	silenceIsAmbiguous := slices.ContainsFunc(g.Sentinels, func(s Sentinel) bool {
		return s.Err == nil && !slices.ContainsFunc(all, func(o Sentinel) bool { return g.isAlias(o, s) && slices.Contains(listed, o.Addr) })
	})
	for _, s := range others {
		alias := slices.IndexFunc(g.Sentinels, func(known Sentinel) bool { return g.isAlias(known, s) })
		switch {
		case s.Err == nil && alias >= 0:
			g.Sentinels[alias] = s
		case s.Err == nil, verdict.IsRejection(s.Err), !silenceIsAmbiguous:
			g.Sentinels = append(g.Sentinels, s)
		}
	}
	if len(others) > 0 {
		slices.SortStableFunc(g.Sentinels, func(a, b Sentinel) int { return slices.Index(listed, a.Addr) - slices.Index(listed, b.Addr) })
	}
}

// isAlias reports whether two replies are from one sentinel. Different groups may use the same raft IDs.
func (g *Group) isAlias(a, b Sentinel) bool {
	return a.ID == b.ID && g.isStranger(a.Addr) == g.isStranger(b.Addr)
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
	asked.Go(func() { g.Topology, g.topologies, g.Err = askTopologies(ctx, sentinels, name) })
	asked.Go(func() { g.Nodes = askNodes(ctx, nodes) })
	g.Sentinels = askSentinels(ctx, name, sentinels)
	asked.Wait()
	g.markStrangers()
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

// Leader returns the address of the sentinel that leads in the highest term, or "" if none that has answered does.
func (g *Group) Leader() (addr string) {
	var term int64
	for _, s := range g.Sentinels {
		leads := s.Err == nil && s.ID != "" && s.ID == s.Leader
		if leads && s.Term > term && g.Monitors(s.Addr) {
			addr, term = s.Addr, s.Term
		}
	}
	return addr
}

// Monitors reports whether the sentinel at addr has sent a topology of this group. Only such a sentinel may be asked
// to change the group.
func (g *Group) Monitors(addr string) bool {
	t := g.topologies[addr]
	return t != nil && t.SameGroup(g.Topology)
}

func (g *Group) isStranger(addr string) bool { return g.topologies[addr] != nil && !g.Monitors(addr) }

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
