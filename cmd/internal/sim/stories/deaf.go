package main

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/kernel"
)

// deafLeader closes the port at which the leader gets reports. It hands over, and wins none of the next elections.
func deafLeader(g *deploy.Group, _ []*deploy.Machine) {
	deaf := g.Leader()
	defer kernel.Impair(kernel.Impairment{To: deaf.Machine, Ports: deaf.Sentinel.Ports[:1]})()
	time.Sleep(2 * time.Second)
	for range 12 {
		next := g.Leader()
		if next == nil || next == deaf {
			panic("no other sentinel leads")
		}
		next.Sentinel.Process().Kill()
		during(3*time.Second, "the deaf sentinel leads again", func() bool { return g.Leader() != deaf })
		next.Sentinel.Start()
		time.Sleep(time.Second)
	}
}

// allDeaf closes that port at every sentinel. The leader stays, grants leases, says so, and does not lower write-acks.
func allDeaf(g *deploy.Group, replicas []*deploy.Machine) {
	leader, acks := g.Leader(), g.WriteAcks()
	for _, m := range g.Machines() {
		defer kernel.Impair(kernel.Impairment{From: m.Machine, Ports: m.Sentinel.Ports[:1]})()
	}
	during(12*time.Second, "the leader has changed", func() bool { return g.Leader() == leader })
	send(g, g.Master().Endpoint(), "SET", "key", "value")
	v, err := g.Status()
	if must(err); v.Quorum || v.Failover || !strings.Contains(v.Text, "does not hear a majority") {
		panic("status misses the deaf leader:\n" + v.Text)
	}
	for _, m := range replicas {
		defer m.Node.Process().Freeze()()
	}
	during(5*time.Second, "a deaf leader has lowered write-acks", func() bool { return g.WriteAcks() == acks })
}

// deafLeaderAtMaster closes the ports of the machine that has the master and the leader. At first no other sentinel
// can take over, and the next leader has never heard that master.
func deafLeaderAtMaster(g *deploy.Group, _ []*deploy.Machine) {
	victim := masterAtLeader(g)
	defer kernel.Impair(kernel.Impairment{To: victim.Machine, Ports: slices.Concat(victim.Node.Ports, victim.Sentinel.Ports)})()
	heal := kernel.Impair(kernel.Impairment{Ports: victim.Sentinel.Ports[:1]})
	during(10*time.Second, "the leader has changed", func() bool { return g.Leader() == victim })
	heal()
	writeBeside(g, victim)
}

// leaderDeafToProxies puts the machine that has the leader and the floating address behind a leaky firewall. The first
// of the two sentinels that it still hears could not be elected, because that one reaches no raft port.
func leaderDeafToProxies(g *deploy.Group, _ []*deploy.Machine) {
	victim := leaderAtHolder(g)
	defer kernel.Impair(kernel.Impairment{From: besides(g, victim)[0].Machine, Ports: []uint16{deploy.RaftPort}})()
	defer leakyFirewall(g, victim)()
	expectAddressToLeave(g, victim)
}

// masterDeafToProxies does the same with the master on that machine too, so at first no other sentinel reaches it.
func masterDeafToProxies(g *deploy.Group, _ []*deploy.Machine) {
	victim := leaderAtHolder(g)
	masterAtLeader(g)
	defer leakyFirewall(g, victim)()
	expectAddressToLeave(g, victim)
}

// leakyFirewall cuts the connections that other machines make to the victim. Like a new stateful rule, it spares some
// that are open: here those of just enough sentinels for the victim to hear a majority.
func leakyFirewall(g *deploy.Group, victim *deploy.Machine) (heal func()) {
	others := besides(g, victim)
	rules := []kernel.Impairment{{To: victim.Machine, Opening: true}, {To: victim.Machine, Ports: victim.Node.Ports}}
	for i, m := range others {
		toSentinel := kernel.Impairment{From: m.Machine, To: victim.Machine, Ports: victim.Sentinel.Ports}
		if i < len(others)/2 {
			toSentinel.Dialer = m.Proxy.Process()
		}
		rules = append(rules, toSentinel)
	}
	return kernel.Impair(rules...)
}

func expectAddressToLeave(g *deploy.Group, victim *deploy.Machine) {
	time.Sleep(5 * time.Second)
	next := g.Leader()
	if next == nil || g.Holder() == victim {
		panic("the address has not left the machine behind the firewall")
	}
	send(g, g.Address(), "SET", "key", "value")
	during(30*time.Second, "the leader has changed again", func() bool { return g.Leader() == next })
}

// besides returns the group's other machines.
func besides(g *deploy.Group, m *deploy.Machine) []*deploy.Machine {
	return slices.DeleteFunc(g.Machines(), func(other *deploy.Machine) bool { return other == m })
}

func leaderAtHolder(g *deploy.Group) *deploy.Machine {
	m := g.Holder()
	if leader := g.Leader(); leader != m {
		sentinel := netip.AddrPortFrom(leader.Addr, leader.Sentinel.Ports[0])
		send(g, sentinel.String(), "HOLDFAST", "LEAD", "TRANSFER", m.Addr.String())
		must(g.AwaitWhole(time.Minute))
	}
	if g.Leader() != g.Holder() {
		panic("the holder's machine has not got the leader")
	}
	return m
}

// during panics with the violation unless holds stays true for the given time.
func during(d time.Duration, violation string, holds func() bool) {
	for began := time.Now(); time.Since(began) < d; time.Sleep(10 * time.Millisecond) {
		if !holds() {
			panic(violation)
		}
	}
}
