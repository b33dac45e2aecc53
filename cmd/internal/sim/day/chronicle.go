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
	endpoints []string // all that the group has had
	holder    *deploy.Machine
	members   map[*deploy.Machine]*member

	failovers workload.Spans // there was no master
	moves     workload.Spans // the floating address got another holder
	astray    workload.Spans // its holder lacked it, or a former one still had it
	restarted workload.Spans // the master was not its machine's first node
	resyncs   workload.Spans // a node began its log of messages again
	joins     workload.Spans // a new machine had yet to listen
	standby   workload.Spans
}

// member is what a chronicle knows of a machine with a node.
type member struct {
	firstNode  *kernel.Process // nil until the machine serves
	messageLog uint64
	lastSeen   time.Time
}

// startChronicles observes each group for the rest of the day.
func (d *day) startChronicles() {
	for _, g := range d.sites.groups {
		d.chronicles = append(d.chronicles, &chronicle{group: g, holder: g.Holder(), members: map[*deploy.Machine]*member{}})
	}
	go func() {
		for ; ; time.Sleep(glanceEvery) {
			for _, c := range d.chronicles {
				c.glance(d.sites.choose(false))
			}
		}
	}()
}

func (c *chronicle) glance(primary *deploy.Group) {
	g, master, holder := c.group, c.group.Master(), c.group.Holder()
	c.meetMachines()
	extendIf(master == nil, &c.failovers)
	extendIf(master != nil && master.Node.Process() != c.members[master].firstNode, &c.restarted)
	extendIf(holder != c.holder, &c.moves)
	extendIf(g.Spec.Floating && addressIsAstray(g), &c.astray)
	extendIf(g != primary, &c.standby)
	c.holder = holder
}

func addressIsAstray(g *deploy.Group) bool {
	addr, holder := netip.MustParseAddrPort(g.Address()).Addr(), g.Holder()
	return holder == nil || slices.ContainsFunc(g.Machines(), func(m *deploy.Machine) bool { return m.HasAddress(addr) != (m == holder) })
}

func (c *chronicle) meetMachines() {
	for _, m := range servers(c.group) {
		if c.members[m] == nil {
			c.members[m] = new(member)
		}
		c.glanceAt(m, c.members[m])
	}
	for _, e := range endpoints(c.group) {
		if !slices.Contains(c.endpoints, e) {
			c.endpoints = append(c.endpoints, e)
		}
	}
}

func (c *chronicle) glanceAt(m *deploy.Machine, known *member) {
	known.lastSeen = time.Now()
	if known.firstNode == nil && m.Node.Running() && m.Proxy.Running() {
		known.firstNode = m.Node.Process()
		if c.endpoints != nil { // not at the first glance
			c.joins = append(c.joins, workload.Span{From: time.Unix(0, 0), To: time.Now().Add(aftermath), Endpoint: m.Endpoint()})
		}
	}
	if node := m.Backend(); node != nil {
		id := any(node).(interface{ MessageLogID() uint64 }).MessageLogID() // the overlay adds it
		extendIf(id != known.messageLog && c.endpoints != nil, &c.resyncs)
		known.messageLog = id
	}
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
