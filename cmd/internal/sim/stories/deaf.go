package main

import (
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

// during panics with the violation unless holds stays true for the given time.
func during(d time.Duration, violation string, holds func() bool) {
	for began := time.Now(); time.Since(began) < d; time.Sleep(10 * time.Millisecond) {
		if !holds() {
			panic(violation)
		}
	}
}
