package main

import (
	"slices"
	"time"

	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/kernel"
)

// priorityZero loses the master, and gives priority 0 to the only replicas that have its last write. The group must
// wait until one of them may be promoted again.
func priorityZero(g *deploy.Group, replicas []*deploy.Machine) {
	if g.WriteAcks() == 0 {
		return // such a group may lose the write
	}
	master, current, behind := g.Master(), replicas[:2], replicas[2:]
	for _, m := range behind {
		defer kernel.Impair(kernel.Impairment{From: master.Machine, To: m.Machine})()
	}
	send(g, master.NodeAddr(), "SET", "last", "value")
	master.PowerOff()
	defer master.Boot()
	setPriority(g, current, "0")
	time.Sleep(10 * time.Second)
	setPriority(g, current, "100")
	time.Sleep(5 * time.Second)
	send(g, behind[0].Endpoint(), "RENAME", "last", "kept") // fails if the key is lost
}

// priorityZeroAfterPowerCut gives priority 0 to all replicas, so the master acknowledges writes alone. It never
// syncs, loses power, and returns without its last write. The group must wait, because the replicas have that write.
func priorityZeroAfterPowerCut(g *deploy.Group, _ []*deploy.Machine) {
	if g.WriteAcks() == 0 {
		return // such a group may lose the writes
	}
	for range 4 { // some power cuts lose nothing
		master := g.Master()
		replicas := slices.DeleteFunc(g.Machines(), func(m *deploy.Machine) bool { return m == master })
		setPriority(g, replicas, "0")
		time.Sleep(10 * time.Second)
		send(g, master.NodeAddr(), "SET", "last", "value")
		time.Sleep(20 * time.Millisecond) // the replicas copy the write
		master.PowerOff()
		master.Boot()
		time.Sleep(10 * time.Second)
		if g.MayWaitForRepair() { // the power cut has left a hole in the file
			must(g.CheckDamage())
			master.Repair()
			time.Sleep(10 * time.Second)
		}
		setPriority(g, replicas, "100")
		must(g.AwaitWhole(time.Minute))
		send(g, replicas[0].Endpoint(), "RENAME", "last", "kept") // fails if the key is lost
	}
}

func setPriority(g *deploy.Group, machines []*deploy.Machine, priority string) {
	for _, m := range machines {
		send(g, m.NodeAddr(), "CONFIG", "SET", "replica-priority", priority)
	}
}
