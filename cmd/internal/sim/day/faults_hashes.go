package main

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"holdfast/cmd/internal/sim/deploy"
)

// wrongHash makes equal copies seem to differ, from the first event to the last.
type wrongHash struct {
	at        string // "all", or a role in the morning
	sometimes bool
	r         *rand.Rand
}

// directWrite makes a replica report its own changes, until the next comparison finds it equal.
var directWrite = &kind{"direct write", 0, action, delays, perform(func(s *strike) error {
	s.day.comparisons.written = s.machine
	return s.group.WriteDirectly(s.machine)
})}

// addComparisons has the nodes compare their data every few seconds. Some days get a wrong hash, or a direct write.
func (p *plan) addComparisons(r *rand.Rand) {
	p.compareEvery = time.Duration(1+r.IntN(4)) * time.Second
	if p.machines > 1 && oneIn(r, 7) {
		p.wrongHash = &wrongHash{oneOf(r, "replica", "replica", "master", "all"), oneIn(r, 2), r}
	}
	if first := &p.rounds[0]; p.machines > 1 && first.style == storm && oneIn(r, 8) {
		first.events = slices.Insert(first.events, 0, event{number: p.countEvents() + 1, kind: directWrite, role: replica, r: fork(r)})
	}
}

func (w *wrongHash) String() string {
	return fmt.Sprintf("wrong hash at %s sometimes=%t", w.at, w.sometimes)
}

// plantHash begins the day's wrong hash, if it has one. end must be called while the groups are whole.
func (d *day) plantHash() (end func()) {
	w, c := d.wrongHash, d.comparisons
	if w == nil {
		return func() {}
	}
	g := d.sites.choose(d.standby > 1 && oneIn(w.r, 2))
	victim := oneOf(w.r, except(servers(g), g.Master())...)
	if w.at == "master" {
		victim = cmp.Or(g.Master(), victim)
	}
	if c.falsified = []*deploy.Machine{victim}; w.at == "all" {
		for _, g := range d.sites.groups {
			c.falsified = append(c.falsified, servers(g)...)
		}
	}
	c.wrong = func(addr string) bool {
		return (w.at == "all" || addr == victim.NodeAddr()) && !(w.sometimes && oneIn(w.r, 3))
	}
	return func() {
		before, limit := c.resyncs, 1
		if w.sometimes { // a node that has been found equal may be repaired again
			limit = maxRepairs * len(servers(g))
		}
		if time.Sleep(3 * (d.compareEvery + time.Second)); c.resyncs-before > limit {
			c.fail("a wrong hash alone has caused %d full resyncs", c.resyncs-before)
		}
		say("the hashes are right again")
		c.wrong, c.falsified = nil, nil
		d.awaitEqual(time.Now())
		d.awaitWhole()
	}
}
