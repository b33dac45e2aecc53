package election

import (
	"strings"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// Two groups have the same name and passwords, and addresses of one lead to the other.
func TestSentinelRefusesAnotherGroup(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	ours, theirs := newCluster(t, 3), newCluster(t, 3)
	if a, b := ours.whole(2).GroupID, theirs.whole(2).GroupID; a == "" || a == b {
		t.Fatalf("the ids are %q and %q", a, b)
	}
	s, sentinel, node := ours.leader(), theirs.leader().Addr(), theirs.stable().Master.Addr
	if conn, err := (local{s}).DialPeer(t.Context(), sentinel); err == nil {
		conn.Close()
		t.Error("the API can forward commands to the other group's leader")
	}
	see := group.Encode("mymaster", time.Now(), &group.See{Nodes: []group.Node{{Addr: node}}})
	testkit.Eventually(t, "the address is committed", func() bool { return ours.leader().raft.Propose(t.Context(), see) == nil })
	testkit.Eventually(t, "INFO names both strangers", func() bool {
		v, _ := doAt(s.Addr(), "INFO")
		return strings.Contains(v.Text, node+" leads to a node of another group") && strings.Contains(v.Text, sentinel+" has a raft log from a different bootstrap")
	})
	if n := s.group().Nodes[node]; n.Native || n.RunID != "" {
		t.Errorf("the stranger was taken for a node: %+v", n)
	}
}

// Reports that go to another sentinel than the leader would keep the leader from ever counting this one's vote.
func TestSentinelRefusesAPeerAtAnothersAddress(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.whole(2)
	s := c.leader()
	for id := range s.machine.State().Sentinels {
		conn, err := s.dialPeer(t.Context(), id, s.Addr(), s.peerOptions())
		if err == nil {
			conn.Close()
		}
		if (err == nil) != (id == s.id) {
			t.Errorf("dialing %s at the address of %s: %v", id, s.id, err)
		}
	}
}

// A proxy of an earlier release gets only the fields that it knows.
func TestWatchHasGroupIDOnlyIfDeclared(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.whole(2)
	for declares, hello := range map[bool][]string{false: protocol.HelloArgs(false, false), true: protocol.DeclareArgs()} {
		conn, err := client.Dial(t.Context(), c.leader().Addr(), client.Options{Timeout: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := conn.Do(t.Context(), hello...); err != nil {
			t.Fatal(err)
		}
		v, err := conn.Do(t.Context(), protocol.WatchGroupArgs("mymaster")...)
		if err != nil || strings.Contains(v.Text, "group_id") != declares {
			t.Errorf("after %q: %s, %v", hello, v.Text, err)
		}
	}
}
