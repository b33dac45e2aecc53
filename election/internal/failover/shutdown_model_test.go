package failover

import (
	"strings"
	"testing"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// newStoppingWorld returns a world whose nodes keep their data when they stop.
func newStoppingWorld(t *testing.T, seed uint64, s group.Settings) *world {
	w := newWorld(t, seed, s)
	w.durable, w.level = true, group.LevelProgress
	return w
}

// raiseDownAfter keeps the wire's random losses from starting a failover.
func (w *world) raiseDownAfter() {
	w.apply(&group.Set{Options: []group.Option{{Name: "down-after-milliseconds", Value: "2000"}}})
}

// shutDown begins a clean stop. A replica leaves within moments; a master leaves when it has been
// replaced, or at its deadline.
func (w *world) shutDown(n *modelNode) {
	w.log("SIGTERM %s", n.addr)
	n.stopping = true
	left, run, epoch := w.r.IntN(30), n.run, n.acted
	if n.role == protocol.RoleMaster {
		left = 500
	}
	var check func()
	check = func() {
		switch left--; {
		case n.run != run:
		case left < 0 || w.opened > epoch:
			w.log("%s exits", n.addr)
			killAll(n)
		default:
			w.later(1, check)
		}
	}
	check()
}

func TestModelStoppingMasterHandsOver(t *testing.T) {
	for seed := range uint64(few()) {
		w := newStoppingWorld(t, seed, group.Settings{WriteAcks: int(seed % 2)})
		w.raiseDownAfter()
		master, first, _ := w.cast()
		first.stopping = seed%4 > 1
		master.stopping = true
		w.until(1000, "another master serves", w.servesAfter(w.opened))
		g := w.group()
		if w.nodes[g.Master.Addr].stopping || g.Holders.Has(master.name) || w.moves == 0 || w.losses > 0 {
			w.fail("master %s, holders %v, %d switchovers, %d losses", g.Master.Addr, g.Holders, w.moves, w.losses)
		}
	}
}

func TestModelCandidateStopsDuringHandover(t *testing.T) {
	for seed := range uint64(few() / 4) {
		w := newStoppingWorld(t, seed, group.Settings{WriteAcks: int(seed % 2)})
		w.raiseDownAfter()
		master, _, _ := w.cast()
		master.stopping = true
		w.until(1000, "the switchover begins", func() bool { return w.group().Phase == group.Switching })
		killAll(w.nodes[w.group().Candidate.Addr])
		if w.until(1000, "the other replica serves", w.servesAfter(w.opened)); w.losses > 0 {
			w.fail("a loss was announced")
		}
	}
}

// Nodes stop and start in any order and at any interval, and the sentinels change their leader.
func TestModelStaggeredStops(t *testing.T) {
	for seed := range uint64(few()) {
		w := newStoppingWorld(t, seed, group.Settings{WriteAcks: int(seed % 3)})
		w.cast()
		for _, i := range w.r.Perm(len(modelAddrs)) {
			w.shutDown(w.nodes[modelAddrs[i]])
			w.run(w.r.IntN(1 << w.r.IntN(10)))
		}
		w.run(510)
		if w.r.IntN(2) == 0 {
			w.elect()
		}
		for _, i := range w.r.Perm(len(modelAddrs)) {
			w.nodes[modelAddrs[i]].start()
			w.run(w.r.IntN(700))
		}
		if w.settle(); w.losses > 0 {
			w.fail("%d losses were announced", w.losses)
		}
	}
}

// The master has served alone, and only its replicas return.
func TestModelChoiceWaitsForStoppedMaster(t *testing.T) {
	stop := func(w *world, n *modelNode) { w.shutDown(n); w.run(510) }
	crash := func(_ *world, n *modelNode) { killAll(n) }
	unobserved := func(w *world, n *modelNode) { killAll(n); w.elect() }
	for name, c := range map[string]struct {
		end              func(*world, *modelNode)
		acks             int
		available, waits bool
	}{
		"stopped":                        {end: stop, waits: true},
		"stopped unobserved":             {end: unobserved, waits: true},
		"crashed":                        {end: crash},
		"lowered and stopped":            {end: stop, acks: 1, waits: true},
		"lowered and stopped unobserved": {end: unobserved, acks: 1, waits: true},
		"lowered and crashed":            {end: crash, acks: 1, waits: true},
		"promotion = available":          {end: stop, acks: 1, available: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newStoppingWorld(t, 1, group.Settings{WriteAcks: c.acks, Available: c.available})
			master, first, second := w.cast()
			killAll(first, second)
			w.until(1000, "N falls", func() bool { return w.group().Holders.N == 0 })
			w.run(50)
			serves := w.servesAfter(w.opened)
			c.end(w, master)
			first.start()
			second.start()
			w.run(1500)
			if reason := w.group().Reason; serves() == c.waits || strings.Contains(reason, "FORCE") != c.waits {
				w.fail("serves: %v; reason %q", serves(), reason)
			}
			if c.waits {
				w.apply(&group.Seal{From: w.group().Epoch, Epoch: w.group().Epoch + 1, Cause: group.ForForce})
				w.until(1000, "FORCE ends the wait", serves)
			}
			if w.losses == 0 {
				w.fail("no loss was announced")
			}
		})
	}
}

// Clean stops mix with every other disturbance.
func TestModelStopsAmongFailures(t *testing.T) {
	for seed := range uint64(few() / 4) {
		w := newStoppingWorld(t, seed, group.Settings{WriteAcks: int(seed % 3), Strict: seed%5 == 0})
		for range 3 {
			master, _, _ := w.cast()
			w.shutDown(master)
			for range 3 {
				w.run(w.r.IntN(30))
				w.disturb()
			}
			w.run(510)
			w.heal()
		}
		w.settle()
	}
}
