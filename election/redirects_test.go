package election

import (
	"testing"

	"holdfast/election/internal/group"
)

func TestWhoMayIntroduceAnIPAddress(t *testing.T) {
	g := &group.Group{Nodes: map[string]group.Node{"node.test:1": {}, "192.0.2.1:1": {}}}
	for _, c := range []struct {
		addr  string
		level int
		want  bool
	}{
		{"node.test:1", group.LevelMachines, true},
		{"node.test:1", group.LevelFeatures, false},
		{"new.test:1", group.LevelMachines, false},
		{"192.0.2.1:1", group.LevelMachines, false},
	} {
		if got := ipInvitation(g, c.addr, c.level) != ""; got != c.want {
			t.Errorf("%s at level %d: got %v", c.addr, c.level, got)
		}
	}
}
