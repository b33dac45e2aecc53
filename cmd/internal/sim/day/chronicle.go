package main

import (
	"net/netip"
	"slices"
	"time"

	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/kernel"
	"holdfast/cmd/internal/sim/workload"
)

const glanceEvery = 20 * time.Millisecond

// chronicle records the changes of a group that follow from the events, at times that the plan does not know.
type chronicle struct {
	group     *deploy.Group
	endpoints []string  // all that the group has had
	members   []*member // the same
	holder    *deploy.Machine
	masters   []workload.Reign // all but the first
	forced    []time.Time      // when the operator did without damaged nodes

	failovers workload.Spans // there was no master
	leased    workload.Spans // write-acks was 0, so the master needed the sentinels
	single    workload.Spans // the sentinels knew only one node
	moves     workload.Spans // the floating address got another holder
	astray    workload.Spans // its holder lacked it, or a former one still had it
	standby   workload.Spans

	wasStandby bool // at the last glance
}

// member is what a chronicle knows of a machine with a node.
type member struct {
	*deploy.Machine
	node, proxy downtime
	holding     workload.Spans // it had the floating address
	reigning    workload.Spans // it had the master
	hindered    workload.Spans // its proxy may have been unable to renew its balanced session
	messageLog  uint64
	loaded      time.Time // when messageLog last changed
	firstSeen   time.Time
	lastSeen    time.Time
}

// downtime records when a component did not run.
type downtime struct {
	workload.Spans
	process *kernel.Process
}

// startChronicles observes each group for the rest of the day.
func (d *day) startChronicles() {
	for _, g := range d.sites.groups {
		d.chronicles = append(d.chronicles, &chronicle{group: g, holder: g.Holder()})
	}
	go func() {
		for ; ; time.Sleep(glanceEvery) {
			for _, c := range d.chronicles {
				d.report(c.group.CheckEpochs())
				d.report(c.group.CheckLeaders())
				c.glanceAtMembers()
				c.glance(d.sites.choose(false))
				if c.mayProtect(d.features) {
					c.glanceAtSessions(d.strikes)
				}
				if c.noteMasters() && d.workload != nil {
					d.workload.Burst() // old data shows only just after the new master's first writes
					d.visitors.Summon()
				}
			}
		}
	}()
}

func (c *chronicle) glance(primary *deploy.Group) {
	g, holder := c.group, c.group.Holder()
	astray := func(m *deploy.Machine) bool { return c.hasAddress(m) != (m == holder) }
	extendIf(g.Master() == nil, &c.failovers)
	extendIf(g.WriteAcks() == 0, &c.leased)
	extendIf(g.IsSingle(), &c.single)
	extendIf(holder != c.holder, &c.moves)
	extendIf(g.Spec.Floating && (holder == nil || time.Since(holder.Released) <= glanceEvery || slices.ContainsFunc(g.Machines(), astray)), &c.astray)
	if c.wasStandby && g != primary { // a standby does not catch up while the clocks jump
		c.standby[len(c.standby)-1].To = time.Now()
	}
	extendIf(g != primary, &c.standby)
	c.holder, c.wasStandby = holder, g != primary
	for _, e := range endpoints(g) {
		if !slices.Contains(c.endpoints, e) {
			c.endpoints = append(c.endpoints, e)
		}
	}
}

func (c *chronicle) hasAddress(m *deploy.Machine) bool {
	return c.group.Spec.Floating && m.HasAddress(netip.MustParseAddrPort(c.group.Address()).Addr())
}

func (c *chronicle) glanceAtMembers() {
	first := c.members == nil
	for _, machine := range servers(c.group) {
		m := c.member(machine)
		if m == nil {
			m = &member{Machine: machine, firstSeen: time.Now()}
			c.members = append(c.members, m)
		}
		m.glance(first)
		extendIf(c.hasAddress(machine), &m.holding)
		extendIf(machine == c.group.Master(), &m.reigning)
	}
}

// member returns nil for a witness.
func (c *chronicle) member(machine *deploy.Machine) *member {
	if i := slices.IndexFunc(c.members, func(m *member) bool { return m.Machine == machine }); i >= 0 {
		return c.members[i]
	}
	return nil
}

// noteMasters reports whether the master has changed.
func (c *chronicle) noteMasters() bool {
	changes := c.group.MasterChanges()[len(c.masters):]
	for _, at := range changes {
		if n := len(c.masters); n > 0 {
			c.masters[n-1].To = at
		}
		reign := workload.Reign{Span: workload.Span{From: at}}
		if m := c.member(c.group.MasterAfter(len(c.masters))); m != nil { // it may have been replaced already
			reign.Loaded, reign.OwnChange = m.loaded, m.OwnChange
		}
		c.masters = append(c.masters, reign)
	}
	return len(changes) > 0
}

func (m *member) glance(first bool) {
	m.lastSeen = time.Now()
	m.node.glance(m.Node, first)
	m.proxy.glance(m.Proxy, first)
	if node := m.Backend(); node != nil {
		id := any(node).(interface{ MessageLogID() uint64 }).MessageLogID() // the overlay adds it
		if id != m.messageLog && !first {
			m.loaded = time.Now()
		}
		m.messageLog = id
	}
}

func (d *downtime) glance(c *deploy.Component, first bool) {
	extendIf(!c.Running() || c.Stopping() || c.Process() != d.process && !first, &d.Spans)
	d.process = c.Process()
}

// extendIf makes the spans cover the time from the previous glance to the next.
func extendIf(condition bool, spans *workload.Spans) {
	if !condition {
		return
	}
	now := time.Now()
	if n := len(*spans); n == 0 || (*spans)[n-1].To.Before(now.Add(-glanceEvery)) {
		*spans = append(*spans, workload.Span{From: now.Add(-glanceEvery)})
	}
	(*spans)[len(*spans)-1].To = now.Add(glanceEvery)
}

// everywhere returns the spans for each of the group's endpoints, prolonged by an aftermath.
func (c *chronicle) everywhere(aftermath time.Duration, spans ...workload.Span) (all workload.Spans) {
	for _, s := range spans {
		for _, e := range c.endpoints {
			all = append(all, workload.Span{From: s.From, To: s.To.Add(aftermath), Endpoint: e})
		}
	}
	return all
}

// at is like everywhere, for the endpoints that led to one machine.
func (c *chronicle) at(machine *deploy.Machine, spans ...workload.Span) workload.Spans {
	m := c.member(machine)
	return slices.DeleteFunc(c.everywhere(aftermath, spans...), func(s workload.Span) bool {
		return m == nil || s.Endpoint != m.Endpoint() && !m.holding.Overlap(s)
	})
}
