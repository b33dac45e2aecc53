package sim

import (
	"testing"

	"holdfast/backend/netio/testkit"
)

func TestStories(t *testing.T) {
	testkit.Slow(t)
	p := build(t, "stories")
	for _, story := range []string{"lost-reset", "remove-one", "remove-two", "hidden-master", "hidden-successor", "subscriber-after-pause", "later-power-cut",
		"lost-exec-reply", "deaf-leader", "all-deaf", "deaf-leader-at-master", "hidden-idle-master", "priority-zero", "priority-zero-after-power-cut",
		"lone-power-cut", "remove-leader", "hidden-master-at-holder", "switchover-in-election", "unknown-candidates",
		"power-cut-after-failed-sync", "rolled-back-file", "distant-leader", "all-distant", "distant-restart", "distant-deaf-leader",
		"leader-deaf-to-proxies", "master-deaf-to-proxies"} {
		for _, acks := range []string{"0", "2"} {
			t.Run(story+"/write-acks="+acks, func(t *testing.T) {
				if out, _, err := p.execute(story, acks); err != nil {
					t.Errorf("%v\n%s", err, out)
				}
			})
		}
	}
}
