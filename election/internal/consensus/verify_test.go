package consensus

import (
	"slices"
	"testing"

	"holdfast/backend/netio/testkit"
)

// A leader that reaches only a joining member may have been replaced by the other voters.
func TestNonVotersConfirmNoLeader(t *testing.T) {
	t.Parallel()
	c := newTrio(t)
	joiner := Member{"s4", "s4:1"}
	c.dirs[joiner.ID] = t.TempDir()
	c.open(joiner.ID, func(cfg *Config) { cfg.Addr, cfg.Join = joiner.Addr, true })
	c.must("add", func(leader *Node) error { return leader.Add(joiner) })
	testkit.Eventually(t, "the joining member has the log", func() bool { return slices.Contains(c.nodes[joiner.ID].Joining(), joiner) })
	leader := c.leader()
	for _, m := range c.members {
		c.network.Cut(leader.Self().Addr, m.Addr)
	}
	if leader.Verify() == nil {
		t.Error("the leader was confirmed without another voter")
	}
}

func TestOnlyFreshConfirmationsOfVotersCount(t *testing.T) {
	voters := []Member{{ID: "a"}, {ID: "b"}, {ID: "c"}, {ID: "d"}}
	c := newConfirmations()
	for _, step := range []struct {
		id   string
		got  confirmation
		want bool
	}{
		{"joining", confirmation{5, 7}, false},
		{"b", confirmation{5, 7}, false},
		{"c", confirmation{5, 6}, false}, // sent before the check
		{"d", confirmation{4, 7}, false}, // of an earlier term
		{"c", confirmation{5, 8}, true},
		{"c", confirmation{5, 6}, true}, // a late reply
	} {
		c.add(step.id, step.got)
		if got, _ := c.majority(voters, "a", confirmation{5, 7}); got != step.want {
			t.Errorf("after %v from %s: majority is %v", step.got, step.id, got)
		}
	}
}
