package discovery

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/topology"
	"holdfast/proxy/internal/address"
	"holdfast/proxy/internal/redissentinel"
)

// groupChoice decides which group (a master with its replicas) a proxy serves, and publishes only that
// group's topologies. A choice is needed because a configured address may lead to a sentinel of an
// unrelated group with the same name. The rules:
//
//  1. A proxy that starts chooses the group that a majority of its configured sentinels report.
//  2. It keeps that group's id until it ends, and passes it on to the process that takes over.
//  3. If there is no majority after a short wait, it chooses provisionally the group of the configured
//     sentinels that answer, if they agree. Only a majority changes or confirms that choice.
//  4. Sentinels of earlier releases report no id, and are recognized by the nodes that they report.
//     While no id is known, the majority is always followed.
//  5. A group that has never had a master has no id yet, and is not chosen. Its addresses are
//     not used: they may be just what a client gave to SENTINEL MONITOR, and would get passwords.
//  6. The proxy may follow Redis Sentinel until a group is chosen, but never afterwards. A provisional
//     choice must have a node in common with the group that Redis Sentinel reports.
//  7. If the wait ends without a choice, the proxy returns to the group that it served before its restart, once a
//     stored sentinel reports that group and knows a leader.
type groupChoice struct {
	configured []string
	addresses  address.Map
	watch      *topology.Watch
	redis      *redissentinel.Follower
	stranded   evidence
	recalledID string // the group of the stored sentinels; set before the first report

	mu        sync.Mutex
	reports   map[string]*topology.Topology // latest topology from each reachable configured sentinel
	chosen    *topology.Topology            // latest topology of the chosen group, as announced; nil before the choice
	confirmed bool                          // a majority of the configured sentinels has reported the chosen group
	waited    bool                          // MajorityWait has passed, so a group may be chosen without a majority
}

func newGroupChoice(configured []string, addresses address.Map, watch *topology.Watch, redis *redissentinel.Follower) *groupChoice {
	return &groupChoice{configured: slices.Compact(slices.Sorted(slices.Values(configured))), addresses: addresses, watch: watch, redis: redis, reports: map[string]*topology.Topology{}}
}

// hear records a topology from the sentinel at addr. It returns an error if it belongs to another group
// than the chosen one.
func (g *groupChoice) hear(addr string, t *topology.Topology) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	defer g.weigh(t)
	if slices.Contains(g.configured, addr) {
		g.reports[addr] = t
		g.choose()
	}
	switch {
	case g.chosen == nil && g.waited && t.GroupID != "" && t.GroupID == g.recalledID && t.Leaderless == "" && !g.redis.Contradicts(t):
		g.confirmed = true
		g.publish(t)
	case g.chosen == nil && t.Epoch == 0:
		g.redis.OfferIfIdle(withoutNodes(*t)) // published only so that clients are told why there is no master yet
	case g.chosen == nil:
	case g.chosen.SameGroup(t):
		g.publish(t)
	case t.Epoch > 0:
		return &protocol.StrangerError{Addr: addr, Component: "sentinel", Got: t.GroupID, Want: g.chosen.GroupID}
	}
	return nil
}

func withoutNodes(t topology.Topology) *topology.Topology {
	t.Master, t.Replicas = topology.Node{}, nil
	return &t
}

// lost withdraws the report of a sentinel that does not answer any more.
func (g *groupChoice) lost(addr string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.reports, addr)
	g.weigh(nil)
}

// endWait ends the initial wait for a majority of the sentinels. From now on a group may be chosen
// provisionally if all sentinels that answer agree.
func (g *groupChoice) endWait() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.waited = true
	g.choose()
	g.redis.EndWait(time.Now())
}

func (g *groupChoice) choose() {
	if g.confirmed && g.chosen.GroupID != "" {
		return
	}
	t, count := topology.MostReported(slices.Collect(maps.Values(g.reports)))
	switch {
	case t == nil || t.Epoch == 0:
	case count > len(g.configured)/2:
		if !g.confirmed && g.chosen != nil && !g.chosen.SameGroup(t) {
			g.chosen = nil
		}
		g.confirmed = true
		g.publish(t)
	case g.chosen == nil && g.waited && count == len(g.reports) && !g.redis.Contradicts(t):
		g.publish(t)
	}
}

// publish passes t to g.watch if it is the newest topology of the chosen group. It fills in the group
// ID if any sentinel has reported one.
func (g *groupChoice) publish(t *topology.Topology) {
	g.redis.Retire()
	was := cmp.Or(g.chosen, t)
	next := *was
	if t.Newer(was) {
		next = *t
	}
	next.GroupID = cmp.Or(was.GroupID, t.GroupID)
	if g.chosen == nil || next.GroupID != was.GroupID {
		g.watch.Replace(g.addresses.Topology(&next))
	} else {
		g.watch.Offer(g.addresses.Topology(&next))
	}
	g.chosen = &next
}

// State identifies the group that a proxy serves. It is sent to the new process in a reload, so its
// field names must not change.
type State struct {
	Topology  *topology.Topology // the chosen group's latest topology; nil if no group is chosen
	Confirmed bool
	Sentinels []string // addresses of the configured sentinels; in a reload, also the discovered ones

	Name  string               `json:",omitempty"` // the group directive
	Redis *redissentinel.State `json:",omitempty"` // set instead of Topology while the proxy follows Redis Sentinel

	FollowedRedis bool `json:",omitempty"` // the proxy has once followed Redis Sentinel, so Holdfast nodes may lack older scripts

	OtherProxiesKnownAt []string `json:",omitempty"` // the sentinels that know another proxy; nil from 0.5.0
}

// has reports whether t is a topology of the chosen group.
func (k State) has(t *topology.Topology) bool {
	return k.Topology != nil && k.Topology.SameGroup(t)
}

func (g *groupChoice) known() State {
	g.mu.Lock()
	defer g.mu.Unlock()
	return State{Topology: g.chosen, Confirmed: g.confirmed, Sentinels: g.configured}
}

// inherit keeps the group that the previous process had chosen before a reload, unless the new
// configuration has a different group name or none of that group's sentinels.
func (g *groupChoice) inherit(k State, name string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	isConfigured := func(addr string) bool { return slices.Contains(g.configured, addr) }
	if t := k.Topology; t != nil && t.Group == name && slices.ContainsFunc(slices.Concat(k.Sentinels, t.Sentinels, g.addresses.Each(t.Sentinels)), isConfigured) {
		g.confirmed = k.Confirmed
		g.publish(t)
	}
}

// report adds a problem or notice to cs if the sentinels disagree about the group, or if no majority
// of them confirms the group that the proxy serves.
func (g *groupChoice) report(cs *protocol.Conditions) {
	g.redis.ReportConditions(cs, time.Now())
	g.mu.Lock()
	defer g.mu.Unlock()
	t, count := topology.MostReported(slices.Collect(maps.Values(g.reports)))
	switch {
	case g.chosen == nil && count < len(g.reports):
		cs.Problemf(protocol.KindStranger, "the sentinels %v report different groups, so the proxy serves none: start its other sentinels, or correct their addresses",
			slices.Sorted(maps.Keys(g.reports)))
	case g.chosen == nil:
	case !g.confirmed:
		cs.Noticef("group-provisional", "no majority of the sentinels %v has confirmed the proxy's group: start them, or correct sentinels in its configuration", g.configured)
	case count > len(g.configured)/2 && t.Epoch > 0 && !g.chosen.SameGroup(t):
		cs.Noticef(protocol.KindStranger, "most of the proxy's sentinels report another group than it serves: if the group was rebuilt or its id was reset, restart the proxy")
	}
}
