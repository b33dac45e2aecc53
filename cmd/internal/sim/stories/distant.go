package main

import (
	"strings"
	"time"

	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/kernel"
)

// distantLeader delays the packets to the leader's machine. It hands over, and the next leader stays.
func distantLeader(g *deploy.Group, _ []*deploy.Machine) {
	distant := g.Leader()
	defer kernel.Impair(kernel.Impairment{To: distant.Machine, Delay: 300 * time.Millisecond})()
	time.Sleep(10 * time.Second)
	next := g.Leader()
	if next == nil || next == distant {
		panic("no nearer sentinel leads")
	}
	during(30*time.Second, "the leader has changed again", func() bool { return g.Leader() == next })
}

// allDistant delays the packets to every machine. No sentinel would lead better, so the leader stays.
func allDistant(g *deploy.Group, _ []*deploy.Machine) {
	leader := g.Leader()
	for _, m := range g.Machines() {
		defer kernel.Impair(kernel.Impairment{To: m.Machine, Delay: 100 * time.Millisecond})()
	}
	during(30*time.Second, "the leader has changed", func() bool { return g.Leader() == leader })
}

// distantRestart restarts a machine behind a slow link. Each of its connections needs several round trips to open.
func distantRestart(g *deploy.Group, replicas []*deploy.Machine) {
	distant := replicas[0]
	defer kernel.Impair(kernel.Impairment{To: distant.Machine, Delay: 450 * time.Millisecond})()
	distant.PowerOff()
	time.Sleep(20 * time.Second)
	distant.Boot()
	time.Sleep(30 * time.Second)
	v, err := g.Status()
	if must(err); !strings.Contains(v.Text, "5 of 5 sentinels can vote") || !strings.Contains(v.Text, "4 replicas can take over") {
		panic("the distant sentinel or node has not returned:\n" + v.Text)
	}
}

// distantDeafLeader makes the leader deaf while all links are slow. Its successor must first open connections of its own.
func distantDeafLeader(g *deploy.Group, _ []*deploy.Machine) {
	for _, m := range g.Machines() {
		defer kernel.Impair(kernel.Impairment{To: m.Machine, Delay: 100 * time.Millisecond})()
	}
	time.Sleep(10 * time.Second)
	deaf := g.Leader()
	defer kernel.Impair(kernel.Impairment{To: deaf.Machine, Ports: deaf.Sentinel.Ports[:1]})()
	time.Sleep(10 * time.Second)
	if next := g.Leader(); next == nil || next == deaf {
		panic("no other sentinel leads")
	}
}
