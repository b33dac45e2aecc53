package failover

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"holdfast/election/internal/group"
)

// Two nodes have the last writes. One of them restarts with a file that has silently lost them, and keeps its
// incarnation. The other is down. The choice must wait for it, and announce the loss if its file was rolled back too.
func TestModelRolledBackFile(t *testing.T) {
	type row struct {
		atMaster    bool // the file is the master's, and not the only holder's
		beforeEpoch bool // it ends before the master's epoch, which a new leader can see too
		atBoth      bool
	}
	for seed, r := range []row{
		{}, {atMaster: true}, {beforeEpoch: true}, {atMaster: true, beforeEpoch: true},
		{atBoth: true}, {atBoth: true, beforeEpoch: true},
	} {
		t.Run(fmt.Sprintf("%+v", r), func(t *testing.T) {
			w := newWorld(t, uint64(seed), group.Settings{WriteAcks: 1})
			w.durable = true
			master, _, _ := w.cast()
			kept := len(master.history)
			w.switchover()
			w.until(1000, "a master serves", w.servesAfter(w.opened))
			away, victim, stale := w.cast()
			if !r.beforeEpoch {
				kept = len(victim.history)
			}
			killAll(stale)
			w.until(1000, "one holder is left", func() bool { return len(w.group().Holders.Members) == 1 })
			w.run(200)
			if r.atMaster {
				away, victim = victim, away
			}
			killAll(away, victim)
			victim.history = slices.Clip(victim.history[:kept])
			if r.atBoth {
				away.history, stale.history = slices.Clip(away.history[:kept]), slices.Clip(stale.history[:kept])
			}
			if r.beforeEpoch {
				w.elect()
			}

			serves := w.servesAfter(w.opened)
			victim.start()
			if w.run(3000); serves() {
				w.fail("a master was chosen without %s", away.addr)
			}
			w.until(500, "the reason names the missing node", func() bool { return strings.Contains(w.group().Reason, away.addr) })
			away.start()
			stale.start()
			if w.until(3000, "a master serves", serves); (w.losses > 0) != r.atBoth {
				w.fail("%d losses were announced", w.losses)
			}
		})
	}
}
