package failover

import (
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

func TestRestartedMaster(t *testing.T) {
	for name, spoil := range map[string]func(*group.Group, *protocol.SealReply){
		"with its proof":          nil,
		"without a proof":         func(_ *group.Group, s *protocol.SealReply) { s.Predecessors = "" },
		"proven only since later": func(_ *group.Group, s *protocol.SealReply) { s.Predecessors = "a2" },
		"with its former data":    func(_ *group.Group, s *protocol.SealReply) { s.DataEpoch = 3 },
		"at another address":      func(g *group.Group, _ *protocol.SealReply) { g.Starts[0].Addr = "c" },
		"while a copy is missing": func(g *group.Group, _ *protocol.SealReply) { g.Nodes["c"] = group.Node{Incarnation: "a"} },
	} {
		g, a := sealedGroup(group.Holders{N: 1, Members: []string{"b", "c"}}, []string{"a"},
			sealedAs{addr: "a", run: "a3", epoch: 4, offset: 12}, sealedAs{addr: "b", epoch: 4, offset: 10})
		g.Starts, a.node("a").sealed.Predecessors = []group.Start{{Epoch: 4, Addr: "a"}}, "a,a2"
		if spoil != nil {
			spoil(g, &a.node("a").sealed)
		}
		if c, reason := choose(g, a, g.Settings.DownAfter); (c != nil) != (spoil == nil) || c != nil && c.Loss != "" {
			t.Errorf("%s: chosen %+v, reason %q", name, c, reason)
		}
	}
}

// The master that a restored log names has become a replica since, and lacks the last writes.
func TestModelRestartedMasterOfOutdatedLog(t *testing.T) {
	testkit.Long(t)
	for seed := range uint64(6) {
		w := newWorld(t, seed, group.Settings{WriteAcks: 1})
		w.durable = true
		old, first, second := w.cast()
		backup := w.state
		for range 1 + seed%2 {
			killAll(old)
			w.apply(&group.Seal{From: w.group().Epoch, Epoch: w.group().Epoch + 1, Cause: group.ForAsked})
			w.until(2000, "another master serves", w.servesAfter(w.opened))
			w.heal()
			w.settle()
		}
		killAll(old)
		w.run(30)
		killAll(first, second)
		w.restoreLog(backup)
		w.run(200)
		old.start()
		w.run(int(unknownFor.Milliseconds()) + 1000)
		w.heal()
		w.settle()
	}
}
