package main

import (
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

func each(machines []*deploy.Machine, do func(*deploy.Machine)) {
	for _, m := range machines {
		do(m)
	}
}
