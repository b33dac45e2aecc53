package engine

import (
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
)

func TestDialQueueLimitsAttemptsAndSkipsAbandonedOnes(t *testing.T) {
	var q dialQueue
	started := 0
	for range 2 * maxDials {
		q.add(false, func() bool { return false })
		q.add(false, func() bool { started++; return true })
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

func TestUrgentDialsGoFirst(t *testing.T) {
	q := dialQueue{running: maxDials}
	var order []bool
	for _, urgent := range []bool{false, true, false, true} {
		q.add(urgent, func() bool { order = append(order, urgent); return false })
	}
	if q.done(); !slices.Equal(order, []bool{true, true, false, false}) {
		t.Errorf("the attempts began in the order %v", order)
	}
}

func TestDistanceAllowsMoreDialsButLoadDoesNot(t *testing.T) {
	var q dialQueue
	for _, step := range []struct {
		took time.Duration
		want int
	}{
		{time.Second, maxDialFactor * maxDials},
		{3 * nearbyDial, 3 * maxDials},
		{0, maxDials},
		{time.Second, maxDials},
	} {
		if q.noteOpened(1, step.took); q.limit() != step.want {
			t.Errorf("after an attempt of %v the limit is %d, want %d", step.took, q.limit(), step.want)
		}
	}
}

// A request outlasts hold-timeout in the dialQueue while other connections open, but not while none does.
func TestWaitBehindACrowd(t *testing.T) {
	t.Parallel()
	const holdTimeout = 2 * time.Second
	g := startGroup(t, "--event-loops", "1", "--hold-timeout", holdTimeout.String())
	c := connect(t, g.addr)
	awaitReplyWith(c, "OK", "SET", "list", "job")
	dials := func(use func(q *dialQueue, now uint64)) {
		g.p.sumLoops(func(l *loop) int { use(&l.nodeAt(g.a.addr).dials, l.engine.clock.now()); return 0 })
	}
	dials(func(q *dialQueue, _ uint64) { q.running = maxDials })
	stuck := connect(t, g.addr)
	stuck.Send("BLPOP", "list", "0")
	stuck.flush()
	if got := stuck.receive(); !strings.Contains(got, "UNAVAILABLE") {
		t.Errorf("behind attempts that hang: %s", got)
	}

	dials(func(q *dialQueue, now uint64) { q.noteOpened(now+60_000, 0) }) // stands for a minute of successes
	c.Send("BLPOP", "list", "0")
	c.flush()
	time.Sleep(holdTimeout * 5 / 4)
	dials(func(q *dialQueue, _ uint64) { q.done() })
	if got := c.receive(); got != "[list job]" {
		t.Errorf("behind attempts that succeed: %s", got)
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
