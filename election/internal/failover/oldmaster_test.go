package failover

import (
	"testing"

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
