package failover

import (
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/election/internal/group"
)

// until runs the world until something holds, for at most so many milliseconds.
func (w *world) until(ms int, what string, holds func() bool) {
	for ; !holds(); ms-- {
		if ms == 0 {
			w.fail("%s: not in time; phase %s, reason %q", what, w.group().Phase, w.group().Reason)
		}
		w.millisecond()
	}
}

// servesAfter reports whether a master of a later epoch serves.
func (w *world) servesAfter(epoch uint64) func() bool {
	return func() bool { return w.opened > epoch && w.nodes[w.group().Master.Addr].serving }
}

// cast returns the nodes of a whole group that has answered some writes.
func (w *world) cast() (master, first, second *modelNode) {
	w.settle()
	w.run(50)
	w.settle()
	others := w.group().Others()
	return w.nodes[w.group().Master.Addr], w.nodes[others[0]], w.nodes[others[1]]
}

func killAll(nodes ...*modelNode) {
	for _, n := range nodes {
		n.alive, n.serving = false, false
		n.cut()
	}
}

// After a power cut the old master counts if its disk is complete, and only then.
func TestModelPowerCut(t *testing.T) {
	testkit.Long(t)
	for seed := range uint64(12) {
		w := newWorld(t, seed, group.Settings{WriteAcks: 1, Strict: seed%2 == 0})
		w.durable = true
		master, back, missing := w.cast()
		back.frozen = true // only the other two have the last writes
		w.run(20)
		killAll(master, back, missing)
		epoch, proved := w.opened, seed%3 > 0
		if !proved {
			master.name = ""
		}
		master.start()
		master.start()
		back.start()
		w.elect()
		w.run(1000)
		if serves := w.servesAfter(epoch)(); serves != proved || w.losses > 0 {
			w.fail("with a proof: %v; serves: %v; losses announced: %d", proved, serves, w.losses)
		}
	}
}

// The master dies while one replica needs a full resync that takes long.
func TestModelBarrierAndLongResync(t *testing.T) {
	testkit.Long(t)
	for seed := range uint64(8) {
		strict := seed%2 == 0
		w := newWorld(t, seed, group.Settings{WriteAcks: 1, Strict: strict})
		master, _, slow := w.cast()
		slow.cut()
		slow.resyncUntil = w.now.Add(2 * time.Second)
		w.run(10 + 40*int(seed)) // it is still a holder, or not any more
		killAll(master)
		serves := w.servesAfter(w.opened)
		if strict {
			w.run(1500)
		} else {
			w.until(800, "a master serves", serves)
			w.run(400)
		}
		if g := w.group(); serves() == strict || g.Degraded == strict || !strings.Contains(g.Reason, "still loading: "+slow.addr) {
			w.fail("strict: %v; serves: %v; degraded: %v; reason %q", strict, serves(), g.Degraded, g.Reason)
		}
		w.until(3000, "write-acks is in force", func() bool { return serves() && w.group().Holders.N == 1 })
		if w.losses > 0 {
			w.fail("a loss was announced")
		}
	}
}

// The choice waits for a loading node that alone may have the last writes.
func TestModelChoiceWaitsForLoadingNode(t *testing.T) {
	testkit.Long(t)
	for seed := range uint64(8) {
		w := newWorld(t, seed, group.Settings{WriteAcks: 1})
		w.durable = true
		master, behind, loader := w.cast()
		behind.frozen = true
		if seed%2 == 0 { // the master continues alone
			killAll(loader, behind)
			w.until(1000, "N falls", func() bool { return w.group().Holders.N == 0 })
			loader = master
		}
		w.run(20)
		killAll(master, behind, loader)
		serves, answered := w.servesAfter(w.opened), len(w.kept)
		behind.start()
		loader.start()
		loader.loadUntil = w.now.Add(1500 * time.Millisecond)
		if w.run(1400); serves() {
			w.fail("a master was chosen without %s", loader.addr)
		}
		w.until(1000+int(bootGrace.Milliseconds()), "a master serves", serves)
		if w.losses > 0 || answered == 0 {
			w.fail("%d losses were announced, of %d writes", w.losses, answered)
		}
	}
}

// All machines restart, and the only holder with the last writes has silently lost the end of its file. The master
// still has them, and starts a moment later or loads for longer.
func TestModelRestartedHoldersWaitForTheMaster(t *testing.T) {
	for seed := range uint64(8) {
		w := newWorld(t, seed, group.Settings{WriteAcks: 1})
		w.durable = true
		master, behind, truncated := w.cast()
		behind.frozen = true
		kept := len(truncated.history)
		w.run(30)
		killAll(master, behind, truncated)
		truncated.history = slices.Clip(truncated.history[:kept])
		serves := w.servesAfter(w.opened)
		w.elect()
		w.run(int(seed/4) * 3000) // the sentinels may be back long before the nodes
		behind.start()
		truncated.start()
		w.run(700)
		master.start()
		master.loadUntil = w.now.Add(time.Duration(seed%2) * 800 * time.Millisecond)
		if w.until(3000, "a master serves", serves); w.group().Master.Addr != master.addr {
			w.fail("%s was chosen", w.group().Master.Addr)
		}
	}
}
