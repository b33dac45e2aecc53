package failover

import (
	"slices"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/internal/group"
)

// endCommand restarts a node that is stuck in a client's command. It fails if the node has the only copy of an
// answered write that the serving master should have, or that was given up with an announced loss.
func (n *modelNode) endCommand(c Call) error {
	switch {
	case c.Epoch < n.promised:
		return resp.Error(protocol.StaleText(n.promised))
	case !c.Stuck || !n.vitals().Restartable:
		return resp.Error("NOTBUSY")
	case n.role == protocol.RoleMaster && n.acted >= c.Epoch:
		return resp.Error("ERR this node is still the master")
	}
	for _, r := range n.history {
		answered := slices.ContainsFunc(n.w.acknowledged, func(m modelMessage) bool { return m.id == r.id })
		if r.id != 0 && answered && !n.w.hasOtherCopy(n, r) {
			n.w.fail("%s is restarted with the only copy of write %d", n.addr, r.id)
		}
	}
	n.cut()
	n.start()
	return nil
}

func (w *world) hasOtherCopy(n *modelNode, r record) bool {
	for _, other := range w.nodes {
		if other != n && slices.Contains(other.history, r) {
			return true
		}
	}
	return false
}

// One master after the other gets stuck. Each is replaced at once, and returns to the group by a restart.
func TestModelStuckMastersRestart(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		w := patientWorld(t, seed, seed%2 == 1)
		for range 3 {
			master, _, _ := w.cast()
			w.afflict(master, stuckClient)
			w.untilReplaced(master)
			w.until(3000, "the old master restarts", func() bool { return master.ailment == "" })
		}
		if w.cure(); w.losses > 0 {
			w.fail("a loss was announced")
		}
	}
}

// With write-acks 0, a stuck master restarts only if its successor has all its writes.
func TestModelStuckMasterWithTheOnlyCopy(t *testing.T) {
	t.Parallel()
	for _, ahead := range []bool{false, true} {
		w := newStoppingWorld(t, 1, group.Settings{})
		w.raiseDownAfter()
		master, _, _ := w.cast()
		w.afflict(master, stuckClient)
		if ahead {
			w.afflict(master, cutLinks)
			w.run(50)
			w.afflict(master, stuckAndCut)
		}
		w.until(5000, "another master serves", w.servesAfter(w.opened))
		w.run(3000)
		if restarted := master.ailment == ""; restarted == ahead {
			w.fail("the master was ahead: %v; it has restarted: %v", ahead, restarted)
		}
	}
}

// Whichever nodes get stuck, and whatever fails meanwhile, a restart loses nothing.
func TestModelStuckNodesAndAnything(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for seed := range uint64(few() / 4) {
		w := newWorld(t, seed, group.Settings{WriteAcks: int(seed % 3), Strict: seed%5 == 0})
		w.level = group.LevelProgress
		for range 3 {
			master, replica, _ := w.cast()
			if w.r.IntN(2) == 0 {
				w.afflict(replica, stuckClient)
				w.run(w.r.IntN(1500))
			}
			w.afflict(master, []ailment{stuckClient, stuckAndCut}[w.r.IntN(2)])
			w.run(w.r.IntN(200))
			w.disturb()
			w.run(w.r.IntN(1000))
			w.elect()
			w.run(w.r.IntN(500))
			w.cure()
		}
	}
}
