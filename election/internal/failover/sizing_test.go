package failover

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/election/internal/group"
)

func TestSizeAdvice(t *testing.T) {
	for _, c := range []struct {
		nodes, sentinels int
		settings         group.Settings
		want             string
	}{
		{1, 1, group.Settings{WriteAcks: 1, Quorum: 1}, ""},
		{3, 3, group.Settings{WriteAcks: 1, Quorum: 2}, ""},
		{4, 4, group.Settings{WriteAcks: 1, Quorum: 2}, ""},
		{5, 3, group.Settings{WriteAcks: 1, Quorum: 2}, ""},
		{5, 5, group.Settings{WriteAcks: 0, Quorum: 3}, ""},
		{5, 5, group.Settings{WriteAcks: 2, Quorum: 3, Strict: true}, ""},
		{5, 5, group.Settings{WriteAcks: 1, Quorum: 3}, "run SENTINEL SET m write-acks 2 on"},
		{5, 5, group.Settings{WriteAcks: 1, Quorum: 2}, "run SENTINEL SET m write-acks 2 and SENTINEL SET m quorum 3 on"},
		{5, 5, group.Settings{WriteAcks: 2, Quorum: 4}, "run SENTINEL SET m quorum 3 on"},
		{6, 6, group.Settings{WriteAcks: 2, Quorum: 4}, ""},
		{7, 7, group.Settings{WriteAcks: 2, Quorum: 4}, "run SENTINEL SET m write-acks 3 on"},
		{3, 3, group.Settings{WriteAcks: 2, Quorum: 2}, ""},
		{3, 3, group.Settings{WriteAcks: 2, Quorum: 2, Strict: true}, "run SENTINEL SET m write-acks 1 on"},
		{3, 3, group.Settings{WriteAcks: 3, Quorum: 2}, "run SENTINEL SET m write-acks 1 on"},
	} {
		g := &group.Group{Name: "m", Phase: group.Stable, Settings: c.settings, Nodes: map[string]group.Node{"never promoted": {}}}
		for i := range c.nodes {
			g.Nodes[fmt.Sprint(i)] = group.Node{Priority: 100}
		}
		cs := SizeAdvice(g, c.sentinels)
		if got := cs.InfoLines(); !strings.Contains(got, c.want) || (got == "") != (c.want == "") || cs.Err() != nil {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

// With the write-acks that SizeAdvice asks for, the nodes that a majority of machines leaves are enough
// to choose a master.
func TestAdvisedWriteAcksSurviveAMinority(t *testing.T) {
	for machines := 3; machines <= 9; machines++ {
		losses := (machines - 1) / 2
		if need := needed(group.Holders{N: losses, Members: make([]string, machines-1)}); need > machines-losses {
			t.Errorf("%d machines: %d must seal, and %d are left", machines, need, machines-losses)
		}
	}
}
