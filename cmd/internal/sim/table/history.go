package main

import (
	"fmt"
	"net/netip"
	"path"
	"time"

	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/kernel"
	"holdfast/cmd/internal/sim/pair"
)

const password = "password-of-the-table"

func (t *trial) startGroup(name, network string, machines int) *deploy.Group {
	settings := pair.Settings(password)
	settings["node.event-loops"], settings["proxy.event-loops"], settings["metrics"] = "1", "1", "yes"
	if t.durable {
		settings["appendfsync"], settings["write-acks-durable"] = "always", "yes"
	}
	if t.commands {
		settings["aof-use-rdb-preamble"] = "no"
	}
	if !t.state.hasLog() {
		settings["appendonly"], settings["save"] = "no", "3600 1"
	}
	g := deploy.Start(deploy.Spec{Name: name, Net: netip.MustParsePrefix(network), Machines: machines, Password: password, Settings: settings}, t.operator, t.report)
	must(g.AwaitWhole(time.Minute))
	return g
}

// useGroup starts the group, and uses it until each file has had several versions. The victim then has its role.
func (t *trial) useGroup() {
	size := 3
	if t.state.isSingle() {
		size = 1
	}
	t.group = t.startGroup("m", "192.0.2.0/24", size)
	t.primary, t.victim = t.group, t.group.Machines()[t.r.IntN(size)]
	t.useRound(1)
	t.failOver()
	if t.damage == kernel.Older && t.renew != nil {
		t.renew(t)
	}
	t.assignRole()
	t.useRound(2)
}

// useRound replaces the setup and the token, and has all files written.
func (t *trial) useRound(round int) {
	g := t.group
	t.changeSetup(round)
	t.write()
	t.changeToken(round)
	for i := range 8 { // enough for a snapshot of raft's log, with the test's limits
		send(g.Sentinels()[0], "SENTINEL", "SET", deploy.GroupName, "parallel-syncs", fmt.Sprint(10*round+i))
	}
	send(t.victim.Endpoint(), "CONFIG", "REWRITE")
	var err error
	t.backup, err = g.Snapshot()
	must(err)
	for _, m := range g.Machines() {
		send(m.NodeAddr(), "SAVE")
		if t.state.hasLog() {
			must(g.Rewrite(m))
		}
	}
	t.settled = t.written
	t.write()
	time.Sleep(1200 * time.Millisecond) // for the files that are written every second
	if t.state.hasLog() {
		t.settled = t.written
	}
	if t.is(leftover) {
		t.plant()
	}
	t.remember()
}

// changeToken sends the leader what a sentinel would for SENTINEL TOKEN, which itself needs TLS.
func (t *trial) changeToken(round int) {
	leader := netip.AddrPortFrom(t.group.Leader().Addr, 26379).String()
	if round > 1 {
		send(leader, "SENTINEL", "TOKEN", "REVOKE", deploy.GroupName, "web")
	}
	send(leader, "HOLDFAST", "LEAD", "TOKEN", deploy.GroupName, "grant", fmt.Sprintf(`{"token":{"id":"web.%d","hash":"0"}}`, round))
}

func (t *trial) failOver() {
	old := t.group.Master()
	if t.state == singleDump {
		send(old.NodeAddr(), "SAVE")
	}
	old.Node.Process().Kill()
	if !t.state.isSingle() && !within(time.Minute, func() bool { return t.group.Master() != old && t.group.Master() != nil }) {
		fail("cell: the master is not replaced")
	}
	old.Boot()
	t.awaitWhole()
}

func (t *trial) assignRole() {
	if t.atMaster == (t.group.Master() == t.victim) {
		return
	}
	send(t.victim.NodeAddr(), "CONFIG", "SET", "replica-priority", "1")
	time.Sleep(time.Second)
	must(t.group.Switchover())
	send(t.victim.NodeAddr(), "CONFIG", "SET", "replica-priority", "100")
	t.awaitWhole()
}

// enterState brings about the cell's state, and returns what ends its faults.
func (t *trial) enterState() (leave func()) {
	g := t.group
	switch {
	case t.state == lowered:
		return t.lower()
	case t.state == oneDown:
		absent := t.others()[0]
		absent.Sync()
		absent.PowerOff()
		time.Sleep(8 * time.Second)
		return func() { time.Sleep(8 * time.Second); absent.Boot() }
	case t.state == standby: // the older versions of its files are those of a primary
		t.primary = t.startGroup("p", "198.51.100.0/24", 1)
		sites, err := pair.Follow(g, t.primary, t.operator, t.r, must)
		must(err)
		must(sites.Settle())
		t.remember()
		must(sites.Switch(pair.Patience))
	case t.laggard:
		return kernel.Impair(kernel.Impairment{From: g.Master().Machine, To: t.others()[0].Machine, FromPorts: g.Master().Node.Ports[:1]})
	}
	return func() {}
}

// lower stops the replicas' nodes, and waits until the master acknowledges alone.
func (t *trial) lower() (end func()) {
	for _, m := range t.group.Machines() {
		if m != t.group.Master() {
			m.Node.Stop()
		}
	}
	t.write()
	if !within(time.Minute, func() bool { return t.group.WriteAcks() == 0 }) {
		fail("cell: the group is not lowered")
	}
	return func() {
		for _, m := range t.group.Machines() {
			m.Boot()
		}
	}
}

// The remaining methods are for row.renew.

func (t *trial) rehearseState() {
	t.assignRole()
	leave := t.enterState()
	t.remember()
	leave()
	t.awaitWhole()
}

func (t *trial) restartVictim() {
	t.victim.Stop()
	t.remember()
	t.victim.Boot()
	t.awaitWhole()
}

func (t *trial) renewIDs() {
	t.victim.Stop()
	t.victim.RemoveAll(path.Join(deploy.Dir, t.pattern))
	t.victim.Boot()
	t.awaitWhole()
}

func (t *trial) reconfigure() {
	t.group.Spec.Settings["tcp-keepalive"] = "200"
	t.restartVictim()
}

func (t *trial) growAndShrink() {
	must(t.group.Join())
	t.awaitWhole()
	time.Sleep(5 * time.Second)
	t.remember()
	must(t.group.Leave(t.group.Machines()[t.group.Spec.Machines]))
	t.awaitWhole()
	time.Sleep(5 * time.Second)
}

// awaitComparison waits for the one that follows a restart.
func (t *trial) awaitComparison() {
	began := time.Now()
	t.restartVictim()
	must(t.group.AwaitEqual(began, time.Minute))
}
