package engine

import (
	"testing"

	"holdfast/backend/netio/testkit"
)

// Cursors are understood by nodes of the same scan order. All nodes answer SSCAN with their names.
func TestScansGoToReplicasOfTheMastersOrder(t *testing.T) {
	g := startSessionGroup(t)
	g.a.set(func() { g.a.confirm, g.a.order = g.b, "1" })
	g.b.set(func() { g.b.order = "1" })
	g.a.cut() // the next connections hear of it
	g.b.cut()
	c := connect(t, g.addr)
	testkit.Eventually(t, "the replica answers", func() bool {
		c.want("OK", "SET", "k", "1")
		return c.do("SSCAN", "k", "0") == "run-b"
	})
	testkit.Eventually(t, "the replica answers SCAN", func() bool {
		c.want("OK", "SET", "k", "1")
		return c.do("SCAN", "0") == "run-b"
	})
}

func TestScansStayAtTheMasterWhenReplicasHaveAnotherOrder(t *testing.T) {
	for _, policy := range []string{"prefer-replica", "replica"} {
		for _, order := range []string{"", "2"} {
			g := startSessionGroup(t, "--read-policy", policy)
			g.a.set(func() { g.a.confirm, g.a.order = g.b, "1" })
			g.b.set(func() { g.b.order = order })
			g.a.cut()
			g.b.cut()
			c := connect(t, g.addr)
			testkit.Eventually(t, "the replica answers other reads", func() bool {
				c.want("OK", "SET", "k", "1")
				c.want("1", "GET", "k")
				return g.p.Counts().ToReplica > 0
			})
			for range 50 {
				c.want("run-a", "SSCAN", "k", "0")
				c.want("1", "GET", "k")
			}
		}
	}
}
