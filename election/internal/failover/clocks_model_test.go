package failover

import (
	"testing"

	"holdfast/backend/netio/testkit"
)

// However a master is replaced, a replica with a wrong clock succeeds it only if the other is gone or has
// less data.
func TestModelReplicaWithAWrongClock(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for name, c := range map[string]struct {
		replace func(w *world, master, right *modelNode)
		needed  bool // only the replica with the wrong clock is left
	}{
		"the master dies":   {replace: func(_ *world, master, _ *modelNode) { killAll(master) }},
		"the master stops":  {replace: func(_ *world, master, _ *modelNode) { master.stopping = true }},
		"the master stalls": {replace: func(w *world, master, _ *modelNode) { w.afflict(master, stuckEngine) }},
		"a switchover":      {replace: func(w *world, _, _ *modelNode) { w.switchover() }},
		"no other replica": {needed: true, replace: func(w *world, master, right *modelNode) {
			killAll(right)
			w.run(2000)
			master.stopping = true
		}},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(6) {
				w := patientWorld(t, seed, false)
				master, wrong, right := w.cast()
				if seed%2 == 1 {
					wrong, right = right, wrong
				}
				wrong.clockSkewed = true
				w.run(500) // until the leader knows
				w.until(2000, "the replicas have the same data", func() bool {
					return len(wrong.history) == len(master.history) && len(right.history) == len(master.history)
				})
				master.serving = false // no further write can give one of them a lead
				c.replace(w, master, right)
				w.until(5000, "another master serves", w.servesAfter(w.opened))
				if chosen := w.group().Master.Addr; (chosen == wrong.addr) != c.needed {
					w.fail("%s is the master, and %s has the wrong clock", chosen, wrong.addr)
				}
			}
		})
	}
}
