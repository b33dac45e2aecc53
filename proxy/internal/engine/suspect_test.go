package engine

import (
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/election/topology"
)

// knowsOfNone makes the node answer that nothing in flight has changed anything.
func (n *fakeNode) knowsOfNone() { n.set(func() { n.knowsAll = true }) }

// flight sends requests that the node takes and does not answer.
func flight(t *testing.T, n *fakeNode, c *conn, requests ...string) {
	t.Helper()
	before := len(n.executed())
	n.set(func() { n.swallow = true })
	for _, request := range requests {
		c.Send(strings.Fields(request)...)
	}
	c.flush()
	testkit.Eventually(t, "in flight", func() bool { return len(n.executed()) >= before+len(requests) })
}

// succeed kills the master and makes another one.
func (g *group) succeed(epoch uint64, from, to *fakeNode) {
	to.knowsOfNone()
	g.s.say(epoch-1, topology.Failover, from, to)
	from.kill()
	to.set(func() { to.role, to.epoch = "master", int64(epoch) })
	g.s.say(epoch, topology.Stable, to)
}

// A request that was in flight when two masters died may be what killed them.
func TestNoRequestGetsAThirdMaster(t *testing.T) {
	g := startGroup(t, "--read-policy", "master")
	third := startNode(t, "run-c", "replica")
	c, other := connect(t, g.addr), connect(t, g.addr)
	c.want("OK", "SET", "k", "1")
	other.want("OK", "SET", "o", "1")
	flight(t, g.a, c, "INCR n", "GET n")
	g.b.set(func() { g.b.swallow = true })
	g.succeed(2, g.a, g.b)
	testkit.Eventually(t, "sent again", func() bool { return len(g.b.lines("INCR", "GET")) == 2 })
	other.Send("INCR", "o") // was in flight once
	other.flush()
	testkit.Eventually(t, "sent", func() bool { return len(g.b.lines("INCR")) == 2 })
	g.succeed(3, g.b, third)
	for _, want := range []string{"-NOTAPPLIED INCR ", "-NOTAPPLIED GET "} {
		if got := c.receive(); !strings.HasPrefix(got, want) || !strings.Contains(got, g.b.addr) {
			t.Errorf("got %q, want %q…", got, want)
		}
	}
	if got := other.receive(); got != "1" {
		t.Error(got)
	}
	if got, want := third.lines("INCR", "GET"), []string{"INCR o"}; !slices.Equal(got, want) {
		t.Errorf("the third master has executed %q, want %q", got, want)
	}
	c.want("2", "INCR", "o")
	if s := g.p.Counts(); s.NotApplied != 2 || s.Unknown != 0 {
		t.Errorf("%d not applied, %d unknown", s.NotApplied, s.Unknown)
	}
}

// A broken connection and a frozen master do not count as deaths.
func TestLostConnectionsAreNoDeaths(t *testing.T) {
	g := startGroup(t, "--read-policy", "master")
	g.a.knowsOfNone()
	c := connect(t, g.addr)
	c.want("OK", "SET", "k", "1")
	flight(t, g.a, c, "GET k")
	for i := range 4 {
		g.a.cut()
		testkit.Eventually(t, "sent again", func() bool { return len(g.a.lines("GET")) == i+2 })
	}
	g.b.set(func() { g.b.swallow, g.b.data["k"] = true, "1" })
	g.promote() // a is frozen
	testkit.Eventually(t, "sent to the next", func() bool { return len(g.b.lines("GET")) == 1 })
	third := startNode(t, "run-c", "replica")
	third.set(func() { third.data["k"] = "1" })
	g.succeed(3, g.b, third)
	if got := c.receive(); got != "1" {
		t.Error(got)
	}
}

// A client that waits for an element has killed no master, however many die meanwhile.
func TestBlockedClientsOutliveManyMasters(t *testing.T) {
	t.Parallel()
	g := startGroup(t)
	c := connect(t, g.addr)
	c.Send("BLPOP", "q", "0")
	c.flush()
	from := g.a
	for epoch := uint64(2); epoch < 4; epoch++ {
		testkit.Eventually(t, "blocked", func() bool { return len(from.lines("BLPOP")) == 1 })
		time.Sleep(blockedAfter + 50*time.Millisecond)
		to := startNode(t, "run-"+itoa(int(epoch)), "replica")
		if epoch == 3 {
			to.set(func() { to.data["q"] = "x" })
		}
		g.succeed(epoch, from, to)
		from = to
	}
	if got := c.receive(); got != "[q x]" {
		t.Error(got)
	}
}

// tellLong reports to the proxy, as the node's control port would, that the node has been
// executing a request for long, or no longer is.
func (g *group) tellLong(n *fakeNode, request string, still bool) {
	var r protocol.LongRequest
	n.set(func() { r = n.placed[request] })
	if !still {
		r.Number = 0
	}
	for _, l := range g.p.allLoops() {
		done := make(chan struct{})
		l.io.Post(func() { l.noteLongRequest(r); close(done) })
		<-done
	}
}

// The request that a node was executing for long when it died is sent to no other node.
// Requests after it are, and so are all of them if the node had reported that the long one was
// over.
func TestLongRequestsAreSuspects(t *testing.T) {
	for _, still := range []bool{true, false} {
		g := startGroup(t, "--read-policy", "master")
		c := connect(t, g.addr)
		c.want("OK", "SET", "k", "1")
		flight(t, g.a, c, "INCR n", "INCR m")
		g.tellLong(g.a, "INCR n", true)
		g.tellLong(g.a, "INCR n", still)
		g.succeed(2, g.a, g.b)
		want := "1"
		if still {
			want = "-NOTAPPLIED INCR "
		}
		if got := c.receive(); !strings.HasPrefix(got, want) {
			t.Errorf("executed still %v: got %q, want %q", still, got, want)
		}
		if got := c.receive(); got != "1" {
			t.Errorf("behind it: got %q", got)
		}
	}
}

// A long request that ends during the failover which it has caused is not sent to the next master either.
func TestLongRequestThatEndsTooLateStaysASuspect(t *testing.T) {
	g := startGroup(t, "--read-policy", "master")
	c := connect(t, g.addr)
	c.want("OK", "SET", "k", "1")
	flight(t, g.a, c, "INCR n")
	g.tellLong(g.a, "INCR n", true)
	g.s.say(1, topology.Failover, g.a, g.b)
	testkit.Eventually(t, "every loop knows of the failover", func() bool {
		return g.p.sumLoops(func(l *loop) int { return map[bool]int{true: 1}[l.anyShard().serves] }) == 0
	})
	g.tellLong(g.a, "INCR n", false)
	g.succeed(2, g.a, g.b)
	if got := c.receive(); !strings.HasPrefix(got, "-NOTAPPLIED INCR ") {
		t.Errorf("got %q", got)
	}
}

// A read that a replica died of is not sent to the master.
func TestLongReadOfADeadReplicaIsASuspect(t *testing.T) {
	for _, long := range []bool{true, false} {
		g := startSessionGroup(t)
		g.a.set(func() { g.a.confirm = g.b })
		g.b.set(func() { g.b.capa = "shared" })
		c := connect(t, g.addr)
		c.want("OK", "SET", "k", "1")
		testkit.Eventually(t, "replica in use", func() bool { c.want("1", "GET", "k"); return len(g.b.lines("GET")) > 0 })
		flight(t, g.b, c, "GET k")
		g.tellLong(g.b, "GET k", long)
		g.b.kill()
		want := "1"
		if long {
			want = "-NOTAPPLIED GET "
		}
		if got := c.receive(); !strings.HasPrefix(got, want) {
			t.Errorf("long %v: got %q, want %q", long, got, want)
		}
	}
}
