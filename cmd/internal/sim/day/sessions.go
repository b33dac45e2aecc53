package main

import (
	"slices"
	"time"

	"holdfast/backend/protocol"
	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/workload"
)

// nearlyTheLimit can end a session: it can include all the four times at which the proxy asks for a proof within the limit.
const nearlyTheLimit = 3*protocol.AliveInterval - 25*time.Millisecond // less the error of two glances

// handshakeLife is how long a kernel may repeat a handshake. For that long after its session has ended, a proxy refuses a
// connection with a repeated handshake, which may be older than that end.
const handshakeLife = 2 * time.Minute

// addAbsence records when an event must have ended a session.
func (c *chronicle) addAbsence(f *workload.Facts, s *strike) {
	m := c.member(s.machine)
	if m == nil || !s.hits("proxy", silences) || !s.freezes() && !s.isolates() && s.kind != nodesCut {
		return
	}
	span := workload.Span{From: s.from, To: s.to, Endpoint: m.Endpoint()}
	for _, down := range m.proxy.Spans { // the next process begins anew
		if down.To.After(span.From) && down.From.Before(span.To) {
			span.To = down.From
		}
	}
	if s.kind == nodesCut {
		if m.reigning.Overlap(span) {
			return
		}
		for _, next := range c.masters { // each counts from its own start
			if next.From.After(span.From) && next.From.Before(s.to.Add(aftermath)) {
				span.From = next.From
			}
		}
		span.From = span.From.Add(mastersMargin)
	}
	if c.mustProtect(s.day.features, m) && span.To.Sub(span.From) > workload.SessionBound {
		f.Absences = append(f.Absences, span)
	}
	if span.From = span.From.Add(s.joblessAfter); s.joblessAfter > 0 {
		f.Jobless = append(f.Jobless, span)
	}
}

func (s *strike) freezes() bool {
	return slices.Contains([]string{processFreeze, proxyFreeze.name, containerFreeze, machineFreeze}, s.kind.name)
}

// isolates reports whether the victim loses its group. A single machine is its own majority.
func (s *strike) isolates() bool {
	return !s.alone && (s.kind.name == isolation || s.kind.name == groupCut)
}

// silence lists the events that keep some component from being heard now.
type silence []*strike

// glanceAtSessions records when a session may be running out. That has three causes:
//
//  1. The proxy is frozen or starved, or its own network has a fault.
//  2. It lacks both a majority of the sentinels and a confirmed master.
//  3. A master that serves cannot hear it, and cannot tell that the fault is its own.
func (c *chronicle) glanceAtSessions(strikes []*strike) {
	now := silence(slices.DeleteFunc(slices.Clone(strikes), func(s *strike) bool { return !c.isFelt(s) }))
	g := c.group
	sentinels := slices.DeleteFunc(g.Machines(), func(m *deploy.Machine) bool { return now.hides(m, m.Sentinel) || !m.SentinelIsReady })
	confirmed := c.isConfirmed(now, strikes)
	everywhere := len(sentinels) <= len(g.Machines())/2 && !confirmed || slices.ContainsFunc(now, (*strike).deafensMaster)
	for _, m := range c.members {
		extendIf(everywhere || now.hides(m.Machine, m.Proxy), &m.hindered)
	}
}

// isConfirmed reports whether the master is certain to get the acknowledgements that prove its role.
func (c *chronicle) isConfirmed(now silence, strikes []*strike) bool {
	g := c.group
	lasting := slices.DeleteFunc(slices.Clone(strikes), func(s *strike) bool { return s.group != g || !s.to.IsZero() })
	nodes := slices.DeleteFunc(servers(g), func(m *deploy.Machine) bool {
		cannotWrite := slices.ContainsFunc(lasting, func(s *strike) bool { return s.machine == m && s.hitsNode(fills) })
		return now.hides(m, m.Node) || !m.HasRole() || cannotWrite && m == g.Master()
	})
	if g.WriteAcks() == 0 || !slices.Contains(nodes, g.Master()) || !g.Master().Leads() {
		return false
	}
	holders := slices.DeleteFunc(slices.Clone(nodes), func(m *deploy.Machine) bool { return m == g.Master() || !m.IsHolder() })
	resyncs := slices.DeleteFunc(lasting, func(s *strike) bool { return s.kind.name != fullResync }) // each occupies a replica
	return len(holders)-len(resyncs) >= g.WriteAcks()
}

func (c *chronicle) isFelt(s *strike) bool {
	switch {
	case s.group != c.group || !s.does(silences) || s.kind.name == clientsCut:
		return false
	case s.does(stalls) && s.kind.name != machineFreeze: // no packet was lost
		return s.to.IsZero() || time.Since(s.to) < s.lingers
	}
	return time.Since(c.spanOf(s).To) <= s.lingers
}

func (now silence) hides(m *deploy.Machine, c *deploy.Component) bool {
	return !c.Running() || c.Stopping() || slices.ContainsFunc(now, func(s *strike) bool {
		return s.hits(c.Name, silences) && (s.machine == m || s.farEnd == m || s.kind.scope == manyMachines)
	})
}

// deafensMaster reports whether the event is cause 3. With write-acks 0, a master does not notice its isolation.
func (s *strike) deafensMaster() bool {
	noticed := s.freezes() || s.does(cutsPower) || s.isolates() && s.group.WriteAcks() > 0
	return s.machine == s.group.Master() && s.hitsNode(silences) && !noticed
}

// lapses returns the times in which the member's proxy may have lost its session.
func (m *member) lapses() (spans workload.Spans) {
	for _, s := range m.hindered {
		if n := len(spans); n > 0 && s.From.Sub(spans[n-1].To) < protocol.AliveInterval { // too short for a proof
			spans[n-1].To = s.To
		} else {
			spans = append(spans, s)
		}
	}
	return slices.DeleteFunc(spans, func(s workload.Span) bool { return s.To.Sub(s.From) < nearlyTheLimit })
}
