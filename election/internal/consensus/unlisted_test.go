package consensus

import (
	"slices"
	"testing"

	"holdfast/backend/netio/testkit"
)

// A member is down while another is replaced. When it returns, the third is lost, so only the newcomer can be elected.
func TestMemberWithAnOldListElectsANewOne(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for _, missed := range []string{"addition", "promotion"} {
		t.Run(missed, func(t *testing.T) {
			t.Parallel()
			c := newTrio(t)
			const outdated = "s1"
			newcomer := Member{"s4", "s4:1"}
			c.commitOn(outdated, "before")
			if missed == "addition" {
				c.stop(outdated)
			}
			c.add(newcomer)
			if missed == "promotion" {
				testkit.Eventually(t, "it knows of the addition", func() bool { return slices.Contains(c.nodes[outdated].Joining(), newcomer) })
				c.stop(outdated)
			}
			c.must("promote", func(leader *Node) error { return leader.Promote(newcomer) })
			removed, remaining := "s2", "s3"
			c.must("remove", func(leader *Node) error {
				if leader.ID() == removed {
					removed, remaining = remaining, removed
				}
				return leader.Remove(removed)
			})
			c.stop(removed)
			c.commitOn(newcomer.ID, "missed")
			c.stop(remaining)
			c.start(outdated)
			if got := c.commitOn(outdated, "later"); !slices.Contains(got, "missed") {
				t.Errorf("a committed entry is lost: %q", got)
			}
		})
	}
}

func TestWhoIsJudgedAsAVoter(t *testing.T) {
	for name, c := range map[string]struct {
		own, candidate position
		want           bool
	}{
		"a longer log":                  {position{9, 2}, position{10, 2}, true},
		"a shorter log of a later term": {position{9, 2}, position{5, 3}, true},
		"the same log":                  {position{9, 2}, position{9, 2}, false},
		"a shorter log":                 {position{9, 2}, position{8, 2}, false},
		"a longer log of an older term": {position{9, 2}, position{20, 1}, false},
		"only the first entry":          {position{1, 1}, position{10, 2}, false},
		"no entry":                      {position{}, position{10, 2}, false},
	} {
		if got := mayHaveLaterList(c.candidate, c.own); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
