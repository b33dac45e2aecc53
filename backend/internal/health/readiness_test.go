package health

import (
	"strings"
	"testing"

	"holdfast/backend/internal/role"
	"holdfast/backend/protocol"
)

func TestCheck(t *testing.T) {
	replica := role.State{Kind: role.Replica, Managed: true}
	master := role.State{Kind: role.Master, Managed: true, Serving: true}
	for _, c := range []struct {
		facts Readiness
		want  string // part of the reason; empty if the node is ready
	}{
		{Readiness{Role: role.State{Kind: role.Master, Serving: true}}, ""},
		{Readiness{Role: role.State{Kind: role.Replica}, Promotable: true, Linked: true}, ""},
		{Readiness{Role: role.State{Kind: role.Replica}, LinkError: "WRONGPASS"}, "WRONGPASS"},
		{Readiness{Role: role.State{Managed: true}, Monitored: true}, "a role"},
		{Readiness{Role: master, Monitored: true}, ""},
		{Readiness{Role: master}, "does not contact"},
		{Readiness{Role: role.State{Kind: role.Master, Managed: true}, Monitored: true}, "does not serve"},
		{Readiness{Role: replica, Monitored: true, Linked: true, Promotable: true, Holder: true}, ""},
		{Readiness{Role: replica, Monitored: true, Linked: true}, ""},
		{Readiness{Role: replica, Monitored: true, Linked: true, Promotable: true}, "do not count"},
		{Readiness{Role: replica, Monitored: true, Linked: true, Holder: true, Behind: 1}, "catching up"},
		{Readiness{Role: replica, Monitored: true, Holder: true}, "resync"},
		{Readiness{Role: replica, Linked: true, Holder: true, WaitsFor: "rejected"}, "rejected"},
	} {
		if err := c.facts.Check(); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: got %v, want %q", c.facts, err, c.want)
		}
	}
}

// The target neither rises with the master's later writes, nor stays above what the master has.
func TestCatchUp(t *testing.T) {
	var c CatchUp
	if got := c.Behind("m", 10); got != 0 {
		t.Errorf("%d bytes behind without a report", got)
	}
	for _, step := range []struct{ reported, behind int64 }{{100, 90}, {5000, 90}, {40, 30}, {5, 0}} {
		c.Report([]protocol.Need{{Member: "other", Offset: 9999}, {Member: "m", Offset: step.reported}})
		if got := c.Behind("m", 10); got != step.behind {
			t.Errorf("after a report of %d: %d bytes behind, want %d", step.reported, got, step.behind)
		}
	}
}
