package main

import (
	"slices"
	"time"

	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/kernel"
)

// rolledBackFile leaves the last write on the master and one replica, under the durable settings. One of them restarts
// with an older append-only file, and the other is down. The group must wait for it.
func rolledBackFile(g *deploy.Group, _ []*deploy.Machine) {
	if g.WriteAcks() == 0 {
		return // such a group may lose the write
	}
	for _, atMaster := range []bool{false, true} {
		master := g.Master()
		others := slices.DeleteFunc(g.Machines(), func(m *deploy.Machine) bool { return m == master })
		victim, away, stale := others[0], master, others[1:]
		if atMaster {
			victim, away = away, victim
		}
		each(stale, killNode)
		time.Sleep(10 * time.Second)
		victim.Remember(victim.Node.Dir())
		send(g, master.NodeAddr(), "SET", "last", "value")
		time.Sleep(time.Second)

		each([]*deploy.Machine{victim, away}, killNode)
		for _, file := range victim.Files(victim.Node.Dir()) {
			if deploy.IsIncremental(file) {
				victim.Damage(file, kernel.Older, nil)
			}
		}
		each(append(stale, victim), startNode)
		time.Sleep(15 * time.Second)
		if g.BlamedRollback() == "" || g.Master() != nil {
			panic("the group does not wait because of the older file")
		}
		startNode(away)
		must(g.AwaitWhole(time.Minute))
		send(g, victim.Endpoint(), "RENAME", "last", "kept") // fails if the key is lost
	}
}

func killNode(m *deploy.Machine)  { m.Node.Process().Kill() }
func startNode(m *deploy.Machine) { m.Node.Start() }
