package failover

import (
	"slices"
	"testing"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// The replica c is gone. It is forgotten after ForgetAfter, unless the group may still need it.
func TestForgetAbsent(t *testing.T) {
	const after = time.Minute
	for name, keep := range map[string]func(s *step){
		"":                       nil,
		"not enabled":            func(s *step) { s.a.ForgetAfter = 0 },
		"a holder":               func(s *step) { s.g.Holders.Members = []string{"b", "c"} },
		"an old master":          func(s *step) { s.g.Old = []string{"a", "c"} },
		"the holders change":     func(s *step) { s.g.Next = &group.Holders{N: 1, Members: []string{"b"}} },
		"write-acks is degraded": func(s *step) { s.g.Settings.WriteAcks = 2 },
		"the master is alone":    func(s *step) { s.g.Settings.WriteAcks, s.a.node("a").probe.Replicas = 0, nil },
		"a sentinel reaches it":  func(s *step) { s.a.Reached("c", s.now) },
		"the master hears it":    func(s *step) { s.a.Probed("a", answerOf(s.g, "a"), nil, s.now) },
	} {
		g := &group.Group{
			Master: group.Master{Addr: "a", RunID: "a"}, Holders: group.Holders{N: 1, Members: []string{"b"}},
			Settings: group.Settings{WriteAcks: 1, DownAfter: time.Second}, Nodes: map[string]group.Node{},
		}
		for _, addr := range []string{"a", "b", "c"} {
			g.Nodes[addr] = group.Node{Addr: addr, RunID: addr, Incarnation: addr, Up: addr != "c"}
		}
		began := time.Unix(1000, 0)
		a, master := NewAnswers(1, began), answerOf(g, "a")
		master.Replicas = slices.DeleteFunc(master.Replicas, func(r protocol.Replica) bool { return r.Addr == "c" })
		a.ForgetAfter = after
		a.Connected("a", "a", &protocol.HelloReply{RunID: "a"})
		a.Probed("a", master, nil, began)
		a.Lost("c", false, began)
		a.Judged("c", true)
		for _, at := range []time.Duration{0, after - 1, after} {
			s := &step{g: g, a: a, now: began.Add(at)}
			if keep != nil {
				keep(s)
			}
			s.forgetAbsent()
			if got, want := len(s.plan.Actions) > 0, keep == nil && at == after; got != want {
				t.Errorf("%q, after %v: forgotten is %v, want %v", name, at, got, want)
			}
		}

		// If the node is added again, its time starts from zero.
		c, s := g.Nodes["c"], &step{g: g, a: a, now: began.Add(2 * after)}
		a.Committing = false
		delete(g.Nodes, "c")
		s.forgetAbsent()
		g.Nodes["c"] = c
		if s.forgetAbsent(); len(s.plan.Actions) > 0 {
			t.Errorf("%q: a node that has just returned is forgotten", name)
		}
	}
}
