package main

import (
	"context"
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
