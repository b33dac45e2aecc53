package failover

import (
	"testing"

	"holdfast/election/internal/group"
)

// A leader on the master's machine reaches it behind a firewall, and may choose it again. If its only replica did not
// count against it, write-acks would fall to 0 on a master that no other machine reaches.
func TestOneUnfedReplicaCountsAgainstAMasterThatWasDown(t *testing.T) {
	for _, c := range []struct {
		chosen string
		odown  bool
		want   int
	}{{"a", true, 1}, {"a", false, 2}, {"b", true, 2}} {
		g, a := sealedGroup(group.Holders{}, nil)
		g.Phase, g.Settings.Strict, g.Attempt.ODown, g.Master.RunID = group.Promoting, false, c.odown, c.chosen
		if got := (&step{g: g, a: a}).several(); got != c.want {
			t.Errorf("%+v: it takes %d unfed replicas", c, got)
		}
		g.Stall = &group.Stall{Kind: group.Unreachable}
		if got := (&step{g: g, a: a}).several(); got != 2 {
			t.Errorf("%+v: after it was given up once, it takes %d unfed replicas", c, got)
		}
	}
}
