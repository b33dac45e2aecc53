package engine

import (
	"testing"

	"holdfast/backend/netio/testkit"
)

func TestDialQueueLimitsAttemptsAndSkipsAbandonedOnes(t *testing.T) {
	var q dialQueue
	started := 0
	for range 2 * maxDials {
		q.add(func() bool { return false })
		q.add(func() bool { started++; return true })
	}
	for ended := range 2 * maxDials {
		if want := min(maxDials+ended, 2*maxDials); started != want {
			t.Fatalf("%d attempts have started after %d ended, want %d", started, ended, want)
		}
		q.done()
	}
	if q.running != 0 || len(q.waiting) != 0 {
		t.Errorf("%d attempts are running and %d waiting after all have ended", q.running, len(q.waiting))
	}
}

func TestDialSlotIsKeptDuringTheHandshake(t *testing.T) {
	t.Parallel()
	g := startGroup(t, "--event-loops", "1")
	running := func(want int) func() bool {
		return func() bool {
			return g.p.sumLoops(func(l *loop) int { return l.nodeAt(g.a.addr).dials.running }) == want
		}
	}
	c := connect(t, g.addr)
	c.want("OK", "SET", "k", "v")
	connect(t, g.addr).do("WATCH", "k")
	if !running(0)() {
		t.Error("a completed handshake keeps its slot")
	}
	g.a.set(func() { g.a.ignores = "ROLE" })
	c.Send("BLPOP", "list", "0")
	c.flush()
	testkit.Eventually(t, "a connection in its handshake has a slot", func() bool {
		return g.p.sumLoops(func(l *loop) int {
			for c := range l.clients.Values {
				if nq := c.current; nq != nil && nq.conn != nil && !nq.conn.open {
					return nq.conn.node.dials.running
				}
			}
			return 0
		}) == 1
	})
	c.Close()
	testkit.Eventually(t, "the abandoned connection frees its slot", running(0))
}
