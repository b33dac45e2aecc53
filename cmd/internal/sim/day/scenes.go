package main

import "math/rand/v2"

// addScene adds a storm that begins in a whole group, and whose events are arranged for one purpose.
func (p *plan) addScene(r *rand.Rand, name string, audit verdict, events ...event) {
	for i := range events {
		events[i].number, events[i].r = p.countEvents()+1+i, fork(r)
	}
	p.rounds = append(p.rounds, round{style: storm, scene: name, audit: audit, events: events, r: fork(r)})
}

// atOnce makes an event of an action that ends before the next event begins. Beside faults, any action may fail.
func atOnce(act func(*strike) error) func(*strike) func() {
	return func(s *strike) func() {
		err := act(s)
		return perform(func(*strike) error { return err })(s)
	}
}
