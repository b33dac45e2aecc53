package main

import "holdfast/cmd/internal/sim/stateful"

func (d *day) startStateful() *stateful.Clients {
	most := 0 // a node that has left may still be connected
	clients := stateful.Start(d.stateful, stateful.Target{Target: d.target(), Replicas: func() int {
		most = max(most, d.primaryNodes()-1)
		return most
	}})
	if len(clients.Names) > 0 {
		say("stateful clients: %v", clients.Names)
	}
	return clients
}

func (d *day) primaryNodes() (n int) {
	for _, m := range d.sites.choose(false).Machines() {
		if m.Node != nil {
			n++
		}
	}
	return n
}
