package engine

import (
	"testing"

	"holdfast/backend/netio"
	"holdfast/backend/netio/testkit"
	"holdfast/election/topology"
)

// An early connection carries the requests to the new master, and one that has died meanwhile is replaced.
func TestEarlyConnectionsAreUsed(t *testing.T) {
	for name, dies := range map[string]bool{"alive": false, "closed": true} {
		t.Run(name, func(t *testing.T) {
			g := startGroup(t)
			c := connect(t, g.addr)
			c.want("OK", "SET", "k", "1")
			g.a.kill()
			g.s.say(1, topology.Failover, g.a, g.b)
			g.awaitView(t, "failover known", noMaster)

			idle := func() int { return g.p.sumLoops(func(l *loop) int { return len(l.nodeAt(g.b.addr).early.idle) }) }
			loops := g.p.sumLoops(func(l *loop) int { // on this network, the proxy itself would keep none
				early := &l.nodeAt(g.b.addr).early
				l.io.Dial(g.b.addr, l.dialOptions(), func(conn *netio.Conn, err error) netio.Session {
					if err != nil {
						t.Error(err)
						return nil
					}
					early.idle = append(early.idle, conn)
					return early
				})
				return 1
			})
			testkit.Eventually(t, "each loop has one", func() bool { return idle() == loops })
			if dies {
				g.p.sumLoops(func(l *loop) int { l.nodeAt(g.b.addr).early.idle[0].Close(); return 0 })
			}
			g.promote()
			c.want("OK", "SET", "k", "2")
			if idle() == loops {
				t.Error("all early connections are still idle")
			}
		})
	}
}
