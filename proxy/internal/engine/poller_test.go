package engine

import (
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/election/topology"
)

// The proxy keeps no connection to a node that has left the group.
func TestNodeThatLeftTheGroupIsLetGo(t *testing.T) {
	g := startGroup(t)
	open := func(n *fakeNode) (count int) {
		n.set(func() { count = len(n.conns) })
		return count
	}
	c := connect(t, g.addr)
	c.want("OK", "SET", "k", "1")
	testkit.Eventually(t, "the replica is polled", func() bool {
		asked := false
		g.b.set(func() { asked = g.b.asked > 0 })
		return asked
	})
	g.s.say(1, topology.Stable, g.a)
	testkit.Eventually(t, "no connection to it is open", func() bool { return open(g.b) == 0 })
	c.want("1", "GET", "k")
	if open(g.a) == 0 {
		t.Error("nor to the master")
	}
}

// A proxy that was cut off from its master says so, although no client has sent anything since.
func TestIdleProxyNoticesASilentMaster(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	g := startGroup(t)
	works := func() bool { return g.p.monitor.Health() == nil }
	testkit.Eventually(t, "the master answers", works)
	g.a.set(func() { g.a.ignores = "INFO" })
	testkit.Eventually(t, "the proxy says that it does not", func() bool {
		err := g.p.monitor.Health()
		return err != nil && strings.Contains(err.Error(), g.a.addr+" has not answered for ")
	})
	g.a.set(func() { g.a.ignores = "" })
	testkit.Eventually(t, "it answers again", works)
}
