package proxy

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"holdfast/backend/protocol"
	"holdfast/election/topology"
)

// groupChoice decides which group a proxy serves, and publishes only that group's topologies. The
// address of a sentinel may lead to another group of the same name. The rules:
//
//  1. A proxy that starts chooses the group that a majority of its configured sentinels report.
//  2. It keeps that group's id until it ends, and passes it on to the process that takes over.
//  3. If there is no majority after a short wait, it chooses provisionally the group of the configured
//     sentinels that answer, if they agree. Only a majority changes or confirms that choice.
//  4. Sentinels of earlier releases report no id, and are recognized by the nodes that they report.
//     While no id is known, the majority is always followed.
//  5. A group that has never had a master has no id yet, and is not chosen.
type groupChoice struct {
	configured []string
	watch      *topology.Watch

	mu        sync.Mutex
	reports   map[string]*topology.Topology // the last one of each configured sentinel that answers
	chosen    *topology.Topology            // the newest of the chosen group; nil: there is none yet
	confirmed bool                          // by a majority
	waited    bool                          // the wait of rule 3 is over
}

func newGroupChoice(configured []string, watch *topology.Watch) *groupChoice {
	return &groupChoice{configured: slices.Compact(slices.Sorted(slices.Values(configured))), watch: watch, reports: map[string]*topology.Topology{}}
}

// hear takes the report of the sentinel at addr. It returns an error if that is not of the chosen group.
func (g *groupChoice) hear(addr string, t *topology.Topology) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if slices.Contains(g.configured, addr) {
		g.reports[addr] = t
		g.choose()
	}
	switch {
	case g.chosen == nil && t.Epoch == 0:
		g.watch.Offer(t) // it tells clients what the group waits for
	case g.chosen == nil:
	case g.chosen.SameGroup(t):
		g.publish(t)
	case t.Epoch > 0:
		return &protocol.StrangerError{Addr: addr, Component: "sentinel", Got: t.GroupID, Want: g.chosen.GroupID}
	}
	return nil
}

// lost withdraws the report of a sentinel that does not answer any more.
func (g *groupChoice) lost(addr string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.reports, addr)
}

// endWait allows a provisional choice.
func (g *groupChoice) endWait() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.waited = true
	g.choose()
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
	case g.chosen == nil && g.waited && count == len(g.reports):
		g.publish(t)
	}
}

// publish passes on the newest topology of the chosen group, with the id if any sentinel has reported it.
func (g *groupChoice) publish(t *topology.Topology) {
	was := cmp.Or(g.chosen, t)
	next := *was
	if t.Newer(was) {
		next = *t
	}
	next.GroupID = cmp.Or(was.GroupID, t.GroupID)
	if g.chosen == nil || next.GroupID != was.GroupID {
		g.watch.Replace(&next)
	} else {
		g.watch.Offer(&next)
	}
	g.chosen = &next
}

// knownGroup is the state of a choice. It is part of the handover.
type knownGroup struct {
	Topology  *topology.Topology // nil: no group is chosen
	Confirmed bool
	Sentinels []string // the configured ones
}

// has reports whether t is a topology of the chosen group.
func (k knownGroup) has(t *topology.Topology) bool {
	return k.Topology != nil && k.Topology.SameGroup(t)
}

func (g *groupChoice) known() knownGroup {
	g.mu.Lock()
	defer g.mu.Unlock()
	return knownGroup{g.chosen, g.confirmed, g.configured}
}

// inherit continues with the choice of the previous process, unless the operator has configured
// another group: one of another name, or with none of the same sentinels.
func (g *groupChoice) inherit(k knownGroup, name string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	isConfigured := func(addr string) bool { return slices.Contains(g.configured, addr) }
	if t := k.Topology; t != nil && t.Group == name && slices.ContainsFunc(slices.Concat(k.Sentinels, t.Sentinels), isConfigured) {
		g.confirmed = k.Confirmed
		g.publish(t)
	}
}

// report says why the choice is open or in doubt.
func (g *groupChoice) report(cs *protocol.Conditions) {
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
