package main

import (
	"cmp"
	"flag"
	"slices"
	"time"

	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/kernel"
	"holdfast/cmd/internal/sim/workload"
)

const (
	aftermath = 3 * time.Second         // for all components to notice a change, and to reconnect
	saveRetry = 5 * time.Second         // after a failed snapshot; as in Redis, writes are refused until the next
	tiltAfter = 1750 * time.Millisecond // a longer pause, with a tick, can put a sentinel into TILT mode
	tiltFor   = 5250 * time.Millisecond // in which it begins no failover, with the tick that ends it
)

var logRequests = flag.Bool("requests", false, "also log each request of the clients")

// harm is what an event does to its victim. It decides which exceptions the event excuses.
type harm int

const (
	stops harm = 1 << iota // its processes, cleanly
	kills                  // its processes
	cutsPower
	wipes     // its files
	fills     // its disk
	silences  // it, for some or all others
	stalls    // its processes, perhaps within a command
	resets    // its connections
	endsLinks // of proxies, but no connection of a client

	delays    harm = 0 // requests, as every event may
	powerLoss      = kills | cutsPower | silences
)

func (d *day) target() workload.Target {
	t := workload.Target{
		Endpoints: d.usualEndpoints,
		Password:  d.password, Consistency: d.consistency, Unconfirmed: d.writeAcks == 0, HoldTimeout: d.holdTimeout,
		NoPreamble: d.tuning["aof-use-rdb-preamble"] == "no", ShortBacklog: d.tuning["repl-backlog-size"] != "",
		HAProxy: d.balancer == haproxy,
	}
	if *logRequests {
		t.Log = kernel.Log("clients")
	}
	return t
}

// facts returns what may excuse an exception in the clients' replies.
func (d *day) facts() (f workload.Facts) {
	for _, i := range d.sites.switches() {
		span := workload.Span{From: i.From, To: cmp.Or(i.To, time.Now())}
		f.Standby, f.Delays = append(f.Standby, span), append(f.Delays, span)
	}
	for _, c := range d.chronicles {
		c.addMasters(&f, d)
		c.addEndpoints(&f)
		if len(d.chronicles) > 1 {
			c.addRestartPauses(&f)
		}
		for _, s := range d.strikes {
			if s.group == c.group {
				c.addStrike(&f, s)
				c.addAbsence(&f, s)
			}
		}
		f.Losses = append(f.Losses, d.losses(c, f.Delays)...)
		d.addLoneFullDisks(&f, c)
	}
	return f
}

func (c *chronicle) addMasters(f *workload.Facts, d *day) {
	changes := c.everywhere(aftermath, c.failovers...)
	for i, m := range c.masters { // a switchover can fit between two glances
		changes = append(changes, c.everywhere(aftermath, workload.Span{From: m.From.Add(-glanceEvery), To: m.From})...)
		for _, span := range c.everywhere(0, m.Span) {
			f.Masters = append(f.Masters, workload.Reign{Span: span, Loaded: m.Loaded, OwnChange: m.OwnChange, LeftBehind: c.leftBehind(i, d)})
		}
	}
	f.Delays = append(f.Delays, changes...)
	f.SilentMasters = append(f.SilentMasters, changes...)
	f.LostLinks = append(f.LostLinks, changes...)
}

// addRestartPauses allows for a primary that restarts as the master: it waits up to 3 seconds for the other site.
func (c *chronicle) addRestartPauses(f *workload.Facts) {
	for i, m := range c.masters {
		if i > 0 && m.Loaded.After(c.masters[i-1].From) {
			f.Delays = append(f.Delays, c.everywhere(100*time.Millisecond, workload.Span{From: m.From, To: m.From.Add(3 * time.Second)})...)
		}
	}
}

// leftBehind returns the cuts that proxies were behind at a failover that was allowed to lose writes, provided that the
// replaced master was behind one too.
func (c *chronicle) leftBehind(change int, d *day) (cuts workload.Spans) {
	at, withMaster := c.masters[change].From, false
	led := func(forced time.Time) bool { return c.nextMaster(forced).Equal(at) }
	if !d.acceptsLoss() && !slices.ContainsFunc(c.forced, led) {
		return nil
	}
	for _, s := range d.strikes {
		span := c.spanOf(s)
		if s.group != c.group || !s.cutsOff() || span.From.After(at) || span.To.Add(aftermath).Before(at) {
			continue
		}
		for _, m := range except([]*deploy.Machine{s.machine, s.farEnd}, nil) {
			cuts = append(cuts, c.at(m, span)...)
			withMaster = withMaster || m.NodeAddr() == c.group.Deposed(change)
		}
	}
	if !withMaster {
		return nil
	}
	return cuts
}

// cutsOff reports whether the event separates a machine's proxy from the group.
func (s *strike) cutsOff() bool {
	return s.kind.harm == silences && s.kind != replicaLink && s.kind.name != clientsCut
}

func (c *chronicle) addEndpoints(f *workload.Facts) {
	for _, m := range c.members { // serve may start a component long after an event
		f.Delays = append(f.Delays, c.everywhere(aftermath, m.node.Spans...)...)
		f.Downtimes = append(f.Downtimes, c.everywhere(0, m.node.Spans...)...)
		f.Disconnections = append(f.Disconnections, c.at(m.Machine, m.proxy.Spans...)...)
		f.Disconnections = append(f.Disconnections, c.at(m.Machine, m.lapses()...)...)
		for _, lapse := range m.lapses() {
			f.Probations = append(f.Probations, c.at(m.Machine, workload.Span{From: lapse.To, To: lapse.To.Add(handshakeLife)})...)
		}
	}
	f.Disconnections = append(f.Disconnections, c.everywhere(aftermath, slices.Concat(c.moves, c.astray)...)...)
	f.Moves = append(f.Moves, c.everywhere(0, c.moves...)...)
	f.Standby = append(f.Standby, c.everywhere(0, c.standby...)...)
}

func (c *chronicle) addStrike(f *workload.Facts, s *strike) {
	span := c.spanOf(s)
	all, local := c.everywhere(aftermath, span), append(c.at(s.machine, span), c.at(s.farEnd, span)...)
	if s.kind.scope == manyMachines {
		local = all
	}
	f.Delays = append(f.Delays, all...)
	f.Delays = append(f.Delays, c.everywhere(0, c.prolongedBackoffs(s)...)...)
	if s.does(silences|stalls|resets|endsLinks) || s.hits("sentinel", stops|kills|fills) && c.leased.Overlap(span) || s.hitsNode(stops|kills|fills) {
		f.LostLinks = append(f.LostLinks, all...)
	}
	if s.beginsProtection() {
		f.LostLinks = append(f.LostLinks, all...)
	}
	if s.hits("sentinel", stalls) && s.does(silences) && !s.erratic && s.kind != weeks && s.to.Sub(s.from) >= tiltAfter {
		f.Delays = append(f.Delays, c.everywhere(tiltFor, workload.Span{From: s.from, To: s.to})...)
	}
	if s.hitsNode(fills) {
		f.FullDisks = append(f.FullDisks, c.everywhere(0, s.withRecovery(span, aftermath+saveRetry))...)
	}
	if s.hitsNode(stalls) {
		f.Stalls = append(f.Stalls, all...)
	}
	if s.does(silences) {
		f.CutOffs = append(f.CutOffs, local...)
	}
	if m := c.member(s.machine); s.hitsNode(silences|stalls|stops|kills) && (s.kind.scope == manyMachines || m != nil && m.reigning.Overlap(span)) {
		f.SilentMasters = append(f.SilentMasters, all...)
	}
	if s.hits("proxy", stops|kills|resets) || s.does(wipes) { // after a lost directory, serve restarts all components
		f.Disconnections = append(f.Disconnections, local...)
	}
	for _, a := range c.astray { // a holder closes its clients first, and a slow one releases the address much later
		if s.hits("proxy", stalls) && a.From.After(span.From) && a.From.Before(span.To) {
			f.Disconnections = append(f.Disconnections, c.at(s.machine, workload.Span{From: a.From.Add(-aftermath), To: a.From})...)
		}
	}
	if s.kind.name == leave && !slices.Contains(c.group.Machines(), s.machine) { // after a freeze, it needs seconds to learn of its removal
		f.Disconnections = append(f.Disconnections, c.at(s.machine, workload.Span{From: s.from, To: span.To.Add(5 * time.Second)})...)
	}
}

// spanOf returns the time in which an event was felt.
func (c *chronicle) spanOf(s *strike) workload.Span {
	to := cmp.Or(s.to, time.Now())
	if m := c.member(s.machine); s.kind.name == leave && m != nil && !slices.Contains(c.group.Machines(), s.machine) {
		to = m.lastSeen // the operator repeats a removal that has failed
	}
	if s.does(silences|stalls) && s.kind != weeks { // TCP doubles its pauses, so it may be silent for as long again
		to = to.Add(to.Sub(s.backoffBegan()))
		for _, skipped := range kernel.Skipped { // its timers keep the time that they had left
			if skipped.From.After(s.from) && skipped.From.Before(to) {
				to = to.Add(skipped.To.Sub(skipped.From))
			}
		}
	}
	return workload.Span{From: s.from, To: to}
}

// prolongedBackoffs returns the times in which TCP may still be silent because the only proxy ended during a cut from
// the clients. The kernel retransmits that proxy's last replies in vain until the floating address is back.
func (c *chronicle) prolongedBackoffs(s *strike) (spans []workload.Span) {
	if s.group != c.group || !c.group.Spec.Floating || len(c.group.Machines()) > 1 || !s.hits("proxy", stops|kills) {
		return nil
	}
	to := c.spanOf(s).To.Add(500 * time.Millisecond) // the new proxy has taken the address
	for _, p := range s.day.strikes {
		if p.kind.name == clientsCut && p.group == s.group && p.from.Before(s.from) && c.spanOf(p).To.After(s.from) {
			spans = append(spans, workload.Span{From: s.from, To: to.Add(to.Sub(p.backoffBegan()))})
		}
	}
	return spans
}

// withRecovery extends the span of an event until the victim's node has run for the given time. A node that is frozen
// just after its disk has recovered cannot retry its writes.
func (s *strike) withRecovery(span workload.Span, needs time.Duration) workload.Span {
	ended := span.To
	span.To = ended.Add(needs)
	for _, p := range s.day.strikes {
		if to := cmp.Or(p.to, time.Now()); p.machine == s.machine && p.hitsNode(stalls) && p.from.Before(span.To) && to.After(ended) {
			span.To = span.To.Add(min(to.Sub(p.from), to.Sub(ended)))
		}
	}
	return span
}

// backoffBegan returns since when TCP may have retransmitted in vain. A cut can drop the very packet that would have
// ended the silence after an earlier one, and the pause then doubles again.
func (s *strike) backoffBegan() time.Time {
	for _, p := range s.day.strikes {
		if !s.does(silences) || !p.does(silences) || p.group != s.group || p.kind == weeks || !p.from.Before(s.from) {
			continue
		}
		if began := p.backoffBegan(); p.to.IsZero() || s.from.Sub(p.to) < p.to.Sub(began) {
			return began
		}
	}
	return s.from
}

// does reports whether the event does any of the harms.
func (s *strike) does(h harm) bool { return s.kind.harm&h != 0 }

func (s *strike) hits(component string, h harm) bool {
	return s.does(h) && (s.component == nil || s.component.Name == component)
}

func (s *strike) hitsNode(h harm) bool { return s.hits("node", h) }
