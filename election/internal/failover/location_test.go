package failover

import (
	"testing"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

func TestLocation(t *testing.T) {
	was := group.Location{IP: "ip2", Former: "ip1"}
	for name, c := range map[string]struct {
		level int
		runID string
		ips   []string
		want  group.Location
	}{
		"a restart in place":             {group.LevelMachines, "new", []string{"ip2"}, was},
		"a restart elsewhere":            {group.LevelMachines, "new", []string{"ip3"}, group.Location{IP: "ip3", Former: "ip2 ip1"}},
		"a return":                       {group.LevelMachines, "new", []string{"ip1"}, group.Location{IP: "ip1", Former: "ip2"}},
		"a process that moves":           {group.LevelMachines, "old", []string{"ip2", "ip3"}, group.Location{IP: "ip3", Former: "ip2 ip1"}},
		"a leader in another network":    {group.LevelMachines, "old", []string{"ip3"}, was},
		"a sentinel of an older release": {group.LevelFeatures, "new", []string{"ip3"}, group.Location{}},
	} {
		g := &group.Group{Nodes: map[string]group.Node{"n:1": {Addr: "n:1", RunID: "old", Location: was}}}
		a := NewAnswers(1, time.Time{})
		a.Level = c.level
		for _, ip := range c.ips {
			a.Connected("n:1", "n:2", &protocol.HelloReply{RunID: c.runID})
			a.Located("n:1", ip)
		}
		if got := (&step{g: g, a: a}).view("n:1").Location; got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
		a.Probed("n:1", &protocol.ProbeReply{SealReply: protocol.SealReply{RunID: c.runID}}, nil, time.Time{})
		a.Lost("n:1", false, time.Time{})
		if got := (&step{g: g, a: a}).view("n:1"); got.RunID != c.runID || got.Location != c.want {
			t.Errorf("%s, and then a lost connection: got %+v, want %+v", name, got, c.want)
		}
	}
}
