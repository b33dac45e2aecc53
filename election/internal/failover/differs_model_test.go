package failover

import (
	"math/rand/v2"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/election/internal/group"
)

// drawDiffers decides again which nodes report that their data differs. It takes no number from w.r, and leaves
// histories with a broken rule alone, so that catchingSeeds do not depend on it.
func (w *world) drawDiffers() {
	r := rand.New(rand.NewPCG(w.seed, uint64(w.numbers)))
	for _, addr := range w.addrs {
		w.nodes[addr].differs = w.fault == "" && r.IntN(3) == 0
	}
}

// However a master is replaced, a replica whose data differs succeeds it only if the other cannot.
func TestModelReplicaThatDiffers(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	stop := func(_ *world, master *modelNode) { master.stopping = true }
	switchover := func(w *world, _ *modelNode) {
		w.until(2000, "the switchover begins", func() bool { w.switchover(); return w.moves > 0 })
	}
	afflict := func(a ailment) func(*world, *modelNode) {
		return func(w *world, master *modelNode) { w.afflict(master, a) }
	}
	lag := func(w *world, other *modelNode) { other.cut(); other.streaming, other.sending = true, true; w.run(30) }
	die := func(_ *world, other *modelNode) { killAll(other) }
	leave := func(w *world, other *modelNode) { killAll(other); w.run(3000) }
	for name, c := range map[string]struct {
		replace func(w *world, master *modelNode)
		hinder  func(w *world, other *modelNode) // leaves only the replica that differs
		abrupt  bool                             // no replica can catch up
	}{
		"the master dies":                    {replace: func(_ *world, master *modelNode) { killAll(master) }, abrupt: true},
		"the master is stuck":                {replace: afflict(stuckEngine), abrupt: true},
		"the master is starved":              {replace: afflict(starved)},
		"the master's disk is full":          {replace: func(w *world, master *modelNode) { w.fill(master.addr, true) }},
		"the master stops":                   {replace: stop},
		"a switchover":                       {replace: switchover},
		"a switchover, the other lags":       {replace: switchover, hinder: lag},
		"a switchover, the other dies":       {replace: switchover, hinder: die},
		"a switchover, the other has left":   {replace: switchover, hinder: leave},
		"the master stops, the other lags":   {replace: stop, hinder: lag},
		"the master starves, the other left": {replace: afflict(starved), hinder: leave},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(4) {
				acks := int(seed / 2 % 2)
				w := newStoppingWorld(t, seed, group.Settings{WriteAcks: acks})
				w.raiseDownAfter()
				master, differing, other := w.cast()
				if seed%2 == 1 {
					differing, other = other, differing
				}
				differing.differs = true
				w.run(100) // until the leader knows
				want := other
				if c.hinder != nil {
					want = differing
					c.hinder(w, other)
				}
				if c.abrupt {
					master.serving = false
					w.until(100, "the replicas catch up", func() bool { return min(len(other.history), len(differing.history)) == len(master.history) })
				}
				c.replace(w, master)
				w.until(8000, "another master serves", w.servesAfter(w.opened))
				if got := w.group().Master.Addr; got != want.addr || w.losses > 0 && !(c.abrupt && acks == 0) {
					w.fail("%s is the master after %d announced losses, want %s", got, w.losses, want.addr)
				}
			}
		})
	}
}
