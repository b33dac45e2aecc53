package election

import (
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
)

// Nothing happens in the group, so only the leader's own test can show that it commits nothing.
func TestIdleLeaderThatCannotCommitGivesWay(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	c := newCluster(t, 3)
	c.whole(2)
	old := c.leader()
	c.network.From.Store(old.id + ":1")
	testkit.Eventually(t, "another sentinel has taken over", func() bool {
		leader, leads := c.leader(), false
		leader.loop.look(func(l *loop) { leads = l.leads() })
		return leader != old && leads
	})
}

func TestStallIsReportedAfterAWhile(t *testing.T) {
	for stalled, want := range map[time.Duration]int{0: 0, giveWayAfter: 0, stallReportedAfter: 1} {
		var cs protocol.Conditions
		if reportStall(&cs, stalled); len(cs) != want {
			t.Errorf("after %v: %v", stalled, cs)
		}
	}
}
