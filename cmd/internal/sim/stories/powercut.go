package main

import (
	"fmt"
	"strings"
	"time"

	"holdfast/cmd/internal/sim/deploy"
)

// laterPowerCut takes the power from two machines, and later from the other three, which must serve again by
// themselves. If one of the two has returned in between, the three must wait for it.
func laterPowerCut(g *deploy.Group, _ []*deploy.Machine) {
	if g.WriteAcks() == 0 {
		return // such a group waits for no replica
	}
	for _, returns := range []bool{false, true} {
		var survivors, dead []*deploy.Machine
		for _, m := range g.Machines() {
			if m != g.Master() && len(dead) < 2 {
				dead = append(dead, m)
			} else {
				survivors = append(survivors, m)
			}
		}
		each(dead, (*deploy.Machine).PowerOff)
		time.Sleep(8 * time.Second)
		if returns {
			dead[0].Boot()
			time.Sleep(5 * time.Second)
			dead[0].PowerOff()
		}
		each(survivors, (*deploy.Machine).PowerOff)
		each(survivors, (*deploy.Machine).Boot)
		if returns {
			time.Sleep(10 * time.Second)
			if v, err := g.Status(); err != nil || v.Serving {
				panic("the group does not wait for a node that may have the last writes:\n" + v.Text)
			}
			dead[0].Boot()
			dead = dead[1:]
		}
		time.Sleep(5 * time.Second)
		send(g, survivors[0].Endpoint(), "SET", "key", "value")
		each(dead, (*deploy.Machine).Boot)
		must(g.AwaitWhole(time.Minute))
	}
}

// lonePowerCut takes the power from a master without replicas just after its reply, several times. It must serve again
// without them, and no loss may be announced. With write-acks 0 it does not sync, so the sentinels must announce one.
func lonePowerCut(g *deploy.Group, replicas []*deploy.Machine) {
	master, syncs := g.Master(), g.WriteAcks() > 0
	each(replicas, func(m *deploy.Machine) { m.Node.Stop() })
	defer each(replicas, startNode)
	time.Sleep(10 * time.Second)
	for _, before := range []string{"PING", "BGREWRITEAOF", "BGSAVE"} {
		send(g, master.NodeAddr(), before)
		send(g, master.NodeAddr(), "SET", "last", "value")
		master.PowerOff()
		master.Boot()
		time.Sleep(10 * time.Second)
		if announced := len(g.AnnouncedLosses()) > 0; announced == syncs {
			panic(fmt.Sprintf("after %s, a loss was announced: %t", before, announced))
		}
		if !syncs {
			return
		}
		send(g, master.NodeAddr(), "RENAME", "last", "kept") // fails if the key is lost
	}
}

// powerCutAfterFailedSync restarts all nodes after their syncs have failed, before any has rewritten its files. They
// load writes that only the page cache has. A later power cut must not leave a hole before the newer writes.
func powerCutAfterFailedSync(g *deploy.Group, _ []*deploy.Machine) {
	endpoint := g.Master().Endpoint()
	for _, end := range []func(*deploy.Component){func(c *deploy.Component) { c.Process().Kill() }, (*deploy.Component).Stop} {
		send(g, endpoint, "SET", "before", strings.Repeat("v", 3<<19))
		var repairs []func()
		each(g.Machines(), func(m *deploy.Machine) { repairs = append(repairs, m.FailSyncs()) })
		time.Sleep(2 * time.Second)
		each(g.Machines(), func(m *deploy.Machine) { end(m.Node) })
		time.Sleep(30 * time.Second)
		for _, repair := range repairs {
			repair()
		}
		each(g.Machines(), startNode)
		must(g.AwaitWhole(time.Minute))
		send(g, endpoint, "SET", "after", "value")
		time.Sleep(3 * time.Second)

		each(g.Machines(), (*deploy.Machine).PowerOff)
		each(g.Machines(), (*deploy.Machine).Boot)
		time.Sleep(5 * time.Second)
		if g.MayWaitForRepair() { // the power cut has torn the last records; after an earlier hole, this drops the keys
			must(g.CheckDamage())
			each(g.DamagedNodes(), (*deploy.Machine).Repair)
		}
		must(g.AwaitWhole(time.Minute))
		send(g, endpoint, "RENAME", "before", "kept") // fails if the key is missing
		send(g, endpoint, "RENAME", "after", "kept")
		time.Sleep(3 * time.Second)
	}
}

func each(machines []*deploy.Machine, do func(*deploy.Machine)) {
	for _, m := range machines {
		do(m)
	}
}
