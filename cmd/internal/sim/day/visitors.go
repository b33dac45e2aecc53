package main

import (
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/kernel"
	"holdfast/cmd/internal/sim/workload"
)

// The faults of one process's connections to the nodes. The rest of its machine is served as usual.
var (
	replicaLink = &kind{"bad link of a replica", 0, oneMachine, silences, func(s *strike) func() { return s.spoilLinks(s.machine.Node) }}
	proxyLink   = &kind{"bad link of a proxy", 0, oneMachine, silences, func(s *strike) func() { return s.spoilLinks(s.machine.Proxy) }}
)

var (
	deafProxy   = &kind{"deaf proxy", 0, oneMachine, silences, func(s *strike) func() { return s.deafenProxy(0) }}
	lateProxy   = &kind{"late proxy", 0, oneMachine, silences, func(s *strike) func() { return s.deafenProxy(protocol.MaxReadLease * 9 / 10) }}
	deafMachine = &kind{"deaf machine", 0, oneMachine, silences, deafenMachine}
)

// deafenProxy keeps a recall and all news of the group from a proxy, and the stream from its replica, while a visitor
// writes. The other sentinels still reach that replica. With a delay, the stream and the proxy's packets do arrive, and a
// grant is among them.
func (s *strike) deafenProxy(delay time.Duration) (end func()) {
	m, master := s.machine, s.group.Master()
	if m.Proxy == nil || master == nil {
		return nil
	}
	cuts := []kernel.Impairment{{Dialer: m.Proxy.Process(), Delay: delay}, {Dialer: m.Node.Process(), Delay: delay},
		{Dialer: m.Sentinel.Process()}, {Ports: m.Sentinel.Ports}}
	end = each(cuts, func(i kernel.Impairment) func() { return s.impair(s.peers(), inward, i) })
	if delay == 0 && oneIn(s.r, 2) {
		s.describe("reset by the master")
		master.ResetConnectionsFrom(m.Proxy.Process())
	}
	time.AfterFunc(20*time.Millisecond+delay/2, s.day.visitors.Summon)
	return end
}

// deafenMachine also keeps SEAL from the replica. It resets the sentinels' connections, so that they expect no reply.
func deafenMachine(s *strike) (end func()) {
	for _, other := range except(s.group.Machines(), s.machine) {
		s.machine.ResetConnectionsFrom(other.Sentinel.Process())
	}
	time.AfterFunc(20*time.Millisecond, s.day.visitors.Summon)
	return s.impair(s.peers(), inward, kernel.Impairment{})
}

func (s *strike) spoilLinks(c *deploy.Component) (end func()) {
	if s.component = c; c == nil || s.group.Master() == nil {
		return nil
	}
	i := kernel.Impairment{Dialer: c.Process(), Delay: oneOf(s.r, 0, between(s.r, 20*time.Millisecond, time.Second))}
	s.describe("delay %v (0s is a cut)", i.Delay)
	others := oneOf(s.r, s.peers(), []*kernel.Machine{s.group.Master().Machine})
	end = s.impair(others, s.chooseDirection(inward, outward, bothWays), i)
	if oneIn(s.r, 3) {
		s.describe("reset by the master")
		s.group.Master().ResetConnectionsFrom(c.Process())
	}
	return end
}

// drawSiege returns a storm in which the residents' replica lags, their proxy is hindered, and the master is replaced
// before the proxy's lease has run out. Any of the three may be missing.
func drawSiege(r *rand.Rand, machines int) (events []event) {
	add := func(who role, kinds ...*kind) {
		if !oneIn(r, 3) {
			gap := between(r, time.Millisecond, 100*time.Millisecond)
			events = append(events, event{kind: oneOf(r, kinds...), role: who, gap: gap, length: between(r, 150*time.Millisecond, 4*time.Second), r: fork(r)})
		}
	}
	atOnce := func(who role, length time.Duration, kinds ...*kind) {
		events = append(events, event{kind: oneOf(r, kinds...), role: who, length: length, r: fork(r)})
	}
	switch {
	case machines == 5 && !oneIn(r, 3): // only they replace a crashed master while another machine is deaf
		atOnce(resident, time.Second, deafProxy, deafMachine)
		atOnce(master, time.Second, kindNamed(processCrash))
	case oneIn(r, 10): // as in a suspend
		atOnce(resident, time.Second, deafProxy)
		atOnce(resident, protocol.MaxReadLease, kindNamed(processFreeze))
	case oneIn(r, 2):
		atOnce(resident, time.Second, deafProxy, deafProxy, lateProxy, deafMachine)
		add(master, kindNamed(switchover), kindNamed(switchover), kindNamed(processCrash))
	}
	for len(events) == 0 {
		add(resident, replicaLink)
		add(resident, proxyLink, proxyLink, kindNamed(processFreeze), kindNamed(processFreeze), kindNamed(groupCut))
		add(master, kindNamed(switchover), kindNamed(switchover), kindNamed(processCrash))
	}
	return events
}

// home returns the machine whose proxy the residents use. It is nil while nobody holds the floating address.
func (d *day) home() *deploy.Machine {
	g := d.sites.choose(false)
	if d.floating {
		return g.Holder()
	}
	if !slices.Contains(servers(g), d.residence) {
		d.residence = oneOf(d.visits, append(except(servers(g), g.Master()), servers(g)...)...)
	}
	return d.residence
}

// usualEndpoints returns the addresses of all clients but the visitors.
func (d *day) usualEndpoints() []string {
	if d.hasVisitors && !d.floating {
		return []string{d.home().Endpoint()}
	}
	return endpoints(d.sites.choose(false))
}

func (d *day) admitVisitors() {
	d.visitors.Entrances, d.visitors.Replicas, d.visitors.Lag = d.entrances, d.replicas, d.lagAtHome
	d.visitors.Shun = d.shunReplicas
	d.workload.Admit(&d.visitors)
	go func() {
		for ; ; time.Sleep(2 * time.Second) {
			d.leases.sample(d.sites.choose(false))
		}
	}()
	if d.calmMorning {
		time.Sleep(8 * workload.Solitude)
	}
}

func (d *day) entrances() (addrs []string) {
	g := d.sites.choose(false)
	for _, m := range servers(g) {
		if m != d.home() {
			addrs = append(addrs, m.Endpoint())
		}
		if m == g.Master() || len(servers(g)) == 1 {
			addrs = append(addrs, m.NodeAddr())
		}
	}
	return addrs
}

// replicas returns the nodes that do not lag with the residents' one, or else the usual entrances.
func (d *day) replicas() (addrs []string) {
	g := d.sites.choose(false)
	for _, m := range except(except(servers(g), g.Master()), d.home()) {
		addrs = append(addrs, m.NodeAddr())
	}
	if addrs == nil {
		return d.entrances()
	}
	return addrs
}

// lagAtHome may delay only some of the packets for the proxy, so that a message can overtake the reply to its publisher.
func (d *day) lagAtHome(lag time.Duration) (end func()) {
	m, master := d.home(), d.sites.choose(false).Master()
	if m == nil || master == nil {
		return func() {}
	}
	return kernel.Impair(
		kernel.Impairment{To: m.Machine, Dialer: m.Node.Process(), Delay: lag},
		kernel.Impairment{From: master.Machine, To: m.Machine, Dialer: m.Proxy.Process(), Delay: oneOf(d.visits, 1, lag/2, lag), Percent: oneOf(d.visits, 50, 100)})
}

// shunReplicas acts only before the day's first event, because it would delay a failover.
func (d *day) shunReplicas() (end func()) {
	var cuts []kernel.Impairment
	if len(d.strikes) == 0 {
		for _, m := range servers(d.sites.choose(false)) {
			cuts = append(cuts, kernel.Impairment{Dialer: m.Node.Process(), Opening: true})
		}
	}
	return kernel.Impair(cuts...)
}

// leaseCounts has the latest INFO replication of each process that was a master.
type leaseCounts map[*kernel.Process]map[string]string

func (l leaseCounts) sample(g *deploy.Group) {
	m := g.Master()
	if m == nil {
		return
	}
	ctx, stop := context.WithTimeout(context.Background(), time.Second)
	defer stop()
	if conn, err := client.Dial(ctx, m.NodeAddr(), client.Options{Password: g.Spec.Password}); err == nil {
		defer conn.Close()
		if v, err := conn.Do(ctx, "INFO", "replication"); err == nil && m == g.Master() {
			l[m.Node.Process()] = resp.ParseInfo(v.Text)
		}
	}
}

func (l leaseCounts) total(what string) (sum int) {
	for _, info := range l {
		n, _ := strconv.Atoi(info["holdfast_read_lease_"+what])
		sum += n
	}
	return sum
}

// awaitRound keeps the visitors away before a siege, so that it finds the lease out. So it does before the master is
// cut off for long, and moves the residents to its machine.
func (d *day) awaitRound(r round) {
	if e := r.events[0]; d.hasVisitors && !d.floating && r.style == outage && e.kind.name == groupCut && e.role == master {
		d.residence, r.pause = d.sites.choose(false).Master(), 2*workload.Solitude
		d.visitors.KeepAway(r.pause + e.gap + progressLimit)
	}
	if r.siege {
		r.pause = workload.Solitude
		d.visitors.KeepAway(r.pause + time.Second)
	}
	time.Sleep(r.pause)
}
