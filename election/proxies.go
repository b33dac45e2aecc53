package election

import (
	"maps"
	"slices"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
	"holdfast/election/internal/roster"
)

// listProxies updates the leader's list of g's proxies, and commits its changes if the feature level allows that.
func (l *loop) listProxies(state *group.State, g *group.Group, m *monitored, now time.Time) {
	heard := []roster.List{l.s.server.LiveProxies(g.Name)}
	for _, id := range slices.Sorted(maps.Keys(l.reports)) {
		if r := l.reports[id]; now.Sub(r.at) < reportFresh {
			heard = append(heard, r.Proxies[g.Name].Live)
		}
	}
	if l.isDeaf(now) { // a proxy that nobody reports may still be live
		m.proxies.Pardon()
	}
	m.proxies.Lead(state, g, l.term, heard, now)
	if m.enrolling || !g.Serving() { // on a slow disk, an entry would delay a failover
		return
	}
	if c := m.proxies.Change(g); c != nil && state.MissingLevel(g.Name, c) == protocol.BaseLevel {
		m.enrolling = true
		l.commit(g.Name, c, now, func(error) { m.enrolling = false })
	}
}

// proxiesOf returns the list of g's proxies as this sentinel knows it.
func (l *loop) proxiesOf(g *group.Group, now time.Time) roster.List {
	return l.groups[g.Name].proxies.View(g, l.s.server.LiveProxies(g.Name), now)
}

// proxyConditions returns the conditions that follow from a list. Only the leader knows that a proxy is gone.
func (l *loop) proxyConditions(name string, list roster.List) (cs protocol.Conditions) {
	if l.leads() {
		list.ReportGone(&cs, name)
	}
	if t := &l.s.settings.Config().TLS; t.GroupCA != "" && t.GroupOptional {
		list.ReportPlain(&cs)
	}
	return cs.InGroup(name)
}

// answerProxies returns the leader's lists for a follower, by group.
func (l *loop) answerProxies(reports map[string]roster.Report) map[string]roster.List {
	copies := map[string]roster.List{}
	for name, r := range reports {
		if m := l.groups[name]; m != nil && m.answers != nil {
			copies[name] = m.proxies.Answer(r)
		}
	}
	return copies
}

// followProxies takes the lists from the leader's reply to a report, unless this sentinel has been elected since.
func (l *loop) followProxies(copies map[string]roster.List, term uint64, now time.Time) {
	for name, c := range copies {
		if m := l.groups[name]; m != nil && !l.leads() {
			m.proxies.Follow(c, term, now)
		}
	}
}
