package main

import (
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"holdfast/backend/client"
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
func drawSiege(r *rand.Rand) (events []event) {
	add := func(who role, kinds ...*kind) {
		if !oneIn(r, 3) {
			gap := between(r, time.Millisecond, 100*time.Millisecond)
			events = append(events, event{kind: oneOf(r, kinds...), role: who, gap: gap, length: between(r, 150*time.Millisecond, 4*time.Second), r: fork(r)})
		}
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
	d.visitors.Entrances, d.visitors.Lag = d.entrances, d.lagAtHome
	d.workload.Admit(&d.visitors)
	go func() {
		for ; ; time.Sleep(2 * time.Second) {
			d.leases.sample(d.sites.choose(false))
		}
	}()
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

func (d *day) lagAtHome() (end func()) {
	m := d.home()
	if m == nil {
		return func() {}
	}
	lag := between(d.visits, 10*time.Millisecond, 50*time.Millisecond)
	return kernel.Impair(
		kernel.Impairment{To: m.Machine, Dialer: m.Node.Process(), Delay: lag},
		kernel.Impairment{To: m.Machine, Dialer: m.Proxy.Process(), Delay: oneOf(d.visits, 1, lag/2)})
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

// awaitRound keeps the visitors away before a siege, so that it finds the lease out.
func (d *day) awaitRound(r round) {
	if r.siege {
		r.pause = workload.Solitude
		d.visitors.KeepAway(r.pause + time.Second)
	}
	time.Sleep(r.pause)
}
