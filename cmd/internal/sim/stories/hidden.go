package main

import (
	"context"
	"strings"
	"time"

	"holdfast/backend/client"
	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/kernel"
)

// hiddenMaster closes the master's ports to all but the leader, which runs on the same machine.
func hiddenMaster(g *deploy.Group, _ []*deploy.Machine) {
	victim := masterAtLeader(g)
	defer kernel.Impair(kernel.Impairment{To: victim.Machine, Ports: victim.Node.Ports})()
	writeBeside(g, victim)
}

// hiddenIdleMaster closes that master's data port while no client makes the proxies notice.
func hiddenIdleMaster(g *deploy.Group, _ []*deploy.Machine) {
	victim := masterAtLeader(g)
	time.Sleep(10 * time.Second)
	defer kernel.Impair(kernel.Impairment{To: victim.Machine, Ports: victim.Node.Ports[:1]})()
	time.Sleep(15 * time.Second)
	writeBeside(g, victim)
}

// hiddenMasterAtHolder drops the large packets for the machine that has the master and the floating address, and closes
// its client port to the other machines. Small requests keep arriving, so that machine passes all of its own tests.
func hiddenMasterAtHolder(g *deploy.Group, _ []*deploy.Machine) {
	victim := leaderAtHolder(g)
	masterAtLeader(g)
	time.Sleep(10 * time.Second)
	rules := []kernel.Impairment{{To: victim.Machine, LargerThan: 600}}
	for _, m := range besides(g, victim) {
		rules = append(rules, kernel.Impairment{From: m.Machine, To: victim.Machine, Ports: victim.Proxy.Ports, Opening: true})
	}
	defer kernel.Impair(rules...)()
	for began := time.Now(); g.Holder() == victim; time.Sleep(200 * time.Millisecond) {
		if time.Since(began) > 10*time.Second {
			panic("the address has not left the machine that drops large packets")
		}
		knock(g, g.Address())
	}
	send(g, g.Address(), "SET", "key", strings.Repeat("v", 9000))
}

// knock opens a connection and closes it again. It may fail while the address moves.
func knock(g *deploy.Group, addr string) {
	c, err := client.Dial(context.Background(), addr, client.Options{Password: g.Spec.Password, Timeout: 500 * time.Millisecond})
	if err == nil {
		c.Close()
	}
}

// masterAtLeader moves the master to the leader's machine, and returns that machine.
func masterAtLeader(g *deploy.Group) *deploy.Machine {
	m := g.Leader()
	if prefer(g, m); g.Master() != m {
		must(g.Switchover())
		must(g.AwaitWhole(time.Minute))
	}
	if g.Master() != g.Leader() {
		panic("the leader's machine has not got the master")
	}
	return m
}

// hiddenSuccessor switches over to a replica whose data port is closed.
func hiddenSuccessor(g *deploy.Group, replicas []*deploy.Machine) {
	victim := replicas[0]
	prefer(g, victim)
	defer kernel.Impair(kernel.Impairment{To: victim.Machine, Ports: victim.Node.Ports[:1]})()
	must(g.Switchover())
	writeBeside(g, victim)
}

// prefer makes a node the first choice for the next master.
func prefer(g *deploy.Group, m *deploy.Machine) {
	send(g, m.NodeAddr(), "CONFIG", "SET", "replica-priority", "1")
	time.Sleep(2 * time.Second)
}

func writeBeside(g *deploy.Group, ailing *deploy.Machine) {
	for _, m := range g.Machines() {
		if m != ailing {
			send(g, m.Endpoint(), "SET", "key", "value")
		}
	}
}

func send(g *deploy.Group, addr string, request ...string) {
	c, err := client.Dial(context.Background(), addr, client.Options{Password: g.Spec.Password, Timeout: 10 * time.Second})
	must(err)
	defer c.Close()
	_, err = c.Do(context.Background(), request...)
	must(err)
}
