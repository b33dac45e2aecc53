package failover

import (
	"testing"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

func TestNodeOfARemovedMachineStaysOut(t *testing.T) {
	now := time.Now()
	g := &group.Group{ID: "g", Nodes: map[string]group.Node{"a:1": {Addr: "a:1"}}, Retired: map[string]string{"c:1": "removed"}}
	g.Settings.DownAfter = time.Second
	a := NewAnswers(1, now)
	for id, admitted := range map[string]bool{"removed": false, "new": true} {
		if c, err := Admit(g, a, Newcomer{Addr: "c:1", Hello: protocol.HelloReply{NodeID: id, RunID: "r"}}, now); (c != nil) != admitted || (err == nil) != admitted {
			t.Errorf("the %s node: got %v, %v", id, c, err)
		}
	}
	a.node("a:1").probe = &protocol.ProbeReply{Replicas: []protocol.Replica{
		{Addr: "c:1", RunID: "r"},
		{Addr: "d:1", RunID: "s", State: protocol.StateOnline, Lag: 900},
		{Addr: "e:1", RunID: "t", State: protocol.StateOnline, Lag: 5000}, // it has lost power, and the group has forgotten it
	}}
	(&step{g: g, a: a, now: now}).discovered()
	if found := (&step{g: g, a: a, now: now.Add(time.Hour)}).discovered(); len(found) != 1 || found[0].Addr != "d:1" {
		t.Errorf("discovered %v", found)
	}
}
