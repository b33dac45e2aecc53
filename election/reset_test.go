package election

import (
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/election/internal/group"
	"holdfast/election/topology"
)

// waitingFailover leaves only one replica running. It has restarted, so the raft log shows no need for it.
func waitingFailover(t *testing.T) (c *cluster, returned *fakeNode) {
	testkit.Slow(t)
	t.Parallel()
	c = newCluster(t, 3)
	top := c.whole(2)
	returned = c.nodes.nodes[top.Replicas[0].Addr]
	returned.kill()
	testkit.Eventually(t, "it is no holder", func() bool { return !c.leader().group().Needs(returned.addr) })
	c.nodes.nodes[top.Replicas[1].Addr].kill()
	c.nodes.nodes[top.Master.Addr].kill()
	testkit.Eventually(t, "a failover", func() bool { return c.leader().group().Phase == group.Sealing })
	before := c.leader().group().Nodes[returned.addr].RunID
	returned.start()
	testkit.Eventually(t, "the leader has met it", func() bool { return c.leader().group().Nodes[returned.addr].RunID != before })
	return c, returned
}

// keptByReset sends SENTINEL RESET with further arguments, and reports whether the leader still knows the node.
func (c *cluster) keptByReset(n *fakeNode, args ...string) bool {
	testkit.Eventually(c.t, "SENTINEL RESET succeeds", func() bool {
		_, err := c.do(c.other(), append([]string{"SENTINEL", "RESET", "mymaster"}, args...)...)
		return err == nil
	})
	_, known := c.leader().group().Nodes[n.addr]
	return known
}

func TestResetKeepsANodeThatTakesPartInAFailover(t *testing.T) {
	c, returned := waitingFailover(t)
	if !c.keptByReset(returned, returned.addr) {
		t.Error("a running node is forgotten")
	}
	returned.kill()
	testkit.Eventually(t, "the stopped node is forgotten", func() bool { return !c.keptByReset(returned, returned.addr) })
}

// Sentinels with a new log cannot tell whether a node that does not answer was the last master.
func TestResetBeforeTheFirstMaster(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for name, tt := range map[string]struct {
		refusal, reason string
		kept            bool // unless the command names the node
	}{
		"a stopped node":       {"", "no answer from", true},
		"a refused login":      {"NOAUTH Authentication required.", "refuses the sentinels' login", true},
		"a plain Redis server": {"ERR unknown command 'HOLDFAST'", "is a plain Redis server", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var n *fakeNode
			c := newCluster(t, 3, func(c *cluster) {
				n = c.nodes.nodes[c.nodes.order[2]]
				n.kill()
				if n.refusal = tt.refusal; n.refusal != "" {
					n.start()
				}
			})
			c.waitsFor(tt.reason)
			n.kill()
			if kept := c.keptByReset(n); kept != tt.kept {
				t.Fatalf("kept is %v, want %v", kept, tt.kept)
			}
			if c.keptByReset(n, n.addr) {
				t.Fatal("the named node is kept")
			}
			c.whole(1)
		})
	}
}

// An operator's entry can overtake the leader's choice.
func TestFailoverOutlivesTheChoiceOfAForgottenNode(t *testing.T) {
	c, returned := waitingFailover(t)
	g := c.leader().group()
	for _, entry := range []group.Command{
		&group.Forget{Addrs: []string{returned.addr}},
		&group.Choose{Epoch: g.Epoch, Addr: returned.addr, RunID: g.Nodes[returned.addr].RunID},
	} {
		testkit.Eventually(t, "the entry is committed", func() bool {
			return c.leader().raft.Propose(t.Context(), group.Encode(g.Name, time.Now(), entry)) == nil || c.leader().group().Master.Addr == returned.addr
		})
	}
	for _, n := range c.nodes.nodes {
		if n != returned {
			n.start()
		}
	}
	c.until("another master", func(top *topology.Topology) bool { return top.Master.Addr != returned.addr && top.Epoch > g.Epoch })
	c.mustWrite("again")
}
