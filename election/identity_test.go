package election

import (
	"strings"
	"testing"
	"time"

	"holdfast/election/internal/group"
)

// Two groups have the same name and passwords, and addresses of one lead to the other.
func TestSentinelRefusesAnotherGroup(t *testing.T) {
	t.Parallel()
	ours, theirs := newCluster(t, 3), newCluster(t, 3)
	if a, b := ours.whole(2).GroupID, theirs.whole(2).GroupID; a == "" || a == b {
		t.Fatalf("the ids are %q and %q", a, b)
	}
	s, sentinel, node := ours.leader(), theirs.leader().Addr(), theirs.stable().Master.Addr
	if v, settled := s.askLeader(t.Context(), sentinel, []string{"FAILOVER", "mymaster", ""}); settled {
		t.Errorf("the other group's leader got a command, and replied %q", v.Text)
	}
	see := group.Encode("mymaster", time.Now(), &group.See{Nodes: []group.Node{{Addr: node}}})
	eventually(t, "the address is committed", func() bool { return ours.leader().raft.Propose(t.Context(), see) == nil })
	eventually(t, "INFO names both strangers", func() bool {
		v, _ := doAt(s.Addr(), "INFO")
		return strings.Contains(v.Text, node+" leads to a node of another group") && strings.Contains(v.Text, sentinel+" has the raft log of another founding")
	})
	if n := s.group().Nodes[node]; n.Native || n.RunID != "" {
		t.Errorf("the stranger was taken for a node: %+v", n)
	}
}
