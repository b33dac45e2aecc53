package group

import (
	"errors"
	"reflect"
	"testing"
)

func known(s *story) {
	s.do(&See{Nodes: []Node{
		{Addr: "h:1", ID: "n1", RunID: "r1", Incarnation: "i1", Control: "h:11", Up: true},
		{Addr: "h:2", ID: "n2", RunID: "r2", Incarnation: "i2", Control: "h:12", Up: true},
		{Addr: "h:3", ID: "n3", RunID: "r3", Incarnation: "i3", Control: "h:13", Up: true}}})
	s.said()
}

// A replica that moved is what it was, at another address.
func TestMoveOfAReplica(t *testing.T) {
	s := born(t)
	known(s)
	before := *s.s.Groups["m"]
	g := s.do(&Move{From: "h:2", To: "h:9", RunID: "r2"})
	if want := (Node{Addr: "h:9", ID: "n2", RunID: "r2", Incarnation: "i2", Up: true}); g.Nodes["h:9"] != want || len(g.Nodes) != 3 {
		t.Errorf("the nodes are %+v", g.Nodes)
	}
	if !reflect.DeepEqual(g.Holders, before.Holders) || !reflect.DeepEqual(g.Old, before.Old) || g.Epoch != before.Epoch || g.Phase != before.Phase || g.Master != before.Master {
		t.Errorf("the move changed more than an address: %+v", g)
	}
	if said := s.said(); !reflect.DeepEqual(said, []string{"+slave slave h:9 h 9 @ m h 1"}) {
		t.Errorf("said %v", said)
	}
	if got := g.Topology(); got.Version != before.Version+1 || got.Epoch != 1 {
		t.Errorf("proxies do not learn of it: %+v", got)
	}
}

// The master stays the master, and clients that follow the events learn its address.
func TestMoveOfTheMaster(t *testing.T) {
	s := born(t)
	known(s)
	g := s.do(&Move{From: "h:1", To: "h:9", RunID: "r1"})
	want := Master{Addr: "h:9", RunID: "r1", Epoch: 1}
	if g.Master != want || g.Opened != want || g.Topology().Master.Addr != "h:9" {
		t.Errorf("the master is %+v, the last barrier's %+v", g.Master, g.Opened)
	}
	if said := s.said(); !reflect.DeepEqual(said, []string{"+switch-master m h 1 h 9"}) {
		t.Errorf("said %v", said)
	}
}

// Nodes that exchange their addresses keep their entries, one found after the other.
func TestMovesInACircle(t *testing.T) {
	s := born(t)
	known(s)
	g := s.do(&Move{From: "h:1", To: "h:2", RunID: "r1"}, &Move{From: "h:1", To: "h:3", RunID: "r2"})
	for addr, id := range map[string]string{"h:2": "n1", "h:3": "n2", "h:1": "n3"} {
		if n := g.Nodes[addr]; n.ID != id || n.Addr != addr || n.Control != "" {
			t.Errorf("at %s is %+v, want %s", addr, n, id)
		}
	}
	if g.Master.Addr != "h:2" || len(g.Nodes) != 3 {
		t.Errorf("the master is at %s of %v", g.Master.Addr, g.Addrs())
	}
}

// A node that had become known a second time, before its ID was, is one again.
func TestMoveOntoItself(t *testing.T) {
	s := born(t)
	known(s)
	s.do(&See{Nodes: []Node{{Addr: "h:9", RunID: "r9", Incarnation: "i9"}}})
	g := s.do(&Move{From: "h:2", To: "h:9", RunID: "r2", Same: true})
	if n := g.Nodes["h:9"]; n.RunID != "r9" || len(g.Nodes) != 3 {
		t.Errorf("the nodes are %+v", g.Nodes)
	}
	if !g.Holders.Has("i2") {
		t.Error("a holder was removed")
	}
}

func TestStaleMoves(t *testing.T) {
	for name, c := range map[string]Move{
		"from where nobody is":       {From: "h:8", To: "h:9"},
		"another process has come":   {From: "h:2", To: "h:9", RunID: "r0"},
		"to where it is":             {From: "h:2", To: "h:2", RunID: "r2"},
		"onto an entry that is gone": {From: "h:2", To: "h:9", RunID: "r2", Same: true},
	} {
		s := born(t)
		known(s)
		if err := s.try(&c); !errors.Is(err, ErrStale) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
