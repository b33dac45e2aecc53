package engine

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/election/topology"
)

// lines are the requests with certain commands that a node has executed.
func (n *fakeNode) lines(names ...string) (all []string) {
	for _, line := range n.executed() {
		name, _, _ := strings.Cut(line, " ")
		if slices.Contains(names, name) {
			all = append(all, line)
		}
	}
	return all
}

// The next master knows which of the requests took effect that were in flight when the master
// died. Those get their replies, and the others are executed, in their order.
func TestInFlightRequestsTakeEffectOnce(t *testing.T) {
	g := startGroup(t, "--read-policy", "master", "--event-loops", "1") // so that both clients share a queue
	c, other := connect(t, g.addr), connect(t, g.addr)
	c.want("1", "INCR", "n")
	other.want("1", "INCR", "m")
	g.a.set(func() { g.a.swallow = true })
	for _, request := range []string{"INCR n", "GET n", "SET large v", "MULTI", "INCR n", "GET n", "EXEC"} {
		c.Send(strings.Fields(request)...)
	}
	c.flush()
	testkit.Eventually(t, "executed", func() bool { return len(g.a.executed()) == 7 })
	g.b.takesOver(g.a)
	g.b.set(func() { // it has not got the transaction, and kept no reply to GET and SET
		g.b.data["n"] = "2"
		for _, replies := range g.b.links {
			for seq, reply := range replies {
				switch {
				case reply == "+OK\r\n":
					replies[seq] = ""
				case reply[0] == '*':
					delete(replies, seq)
				}
			}
		}
	})
	g.s.say(1, topology.Failover, g.a, g.b)
	g.a.kill()
	other.Send("INCR", "m")
	other.flush()
	g.promote()
	for i, want := range []string{"2", "-UNKNOWN outcome of GET", "-APPLIED reply lost: SET was executed", "OK", "QUEUED", "QUEUED", "[3 3]"} {
		if got := c.receive(); !strings.HasPrefix(got, want) {
			t.Errorf("reply %d: got %q, want %q…", i, got, want)
		}
	}
	if got := other.receive(); got != "2" {
		t.Error(got)
	}
	if got, want := g.b.lines("INCR", "SET"), []string{"INCR n", "INCR m"}; !slices.Equal(got, want) {
		t.Errorf("the next master has executed %q, want %q", got, want)
	}
	if s := g.p.Counts(); s.Resolved != 2 || s.Unknown != 1 {
		t.Errorf("%d resolved, %d unknown", s.Resolved, s.Unknown)
	}
}

// When only the connection breaks, the same master is asked.
func TestCutConnectionLosesNothing(t *testing.T) {
	g := startGroup(t)
	c := connect(t, g.addr)
	c.want("1", "INCR", "n")
	g.a.set(func() { g.a.swallow = true })
	c.Send("INCR", "n")
	c.flush()
	testkit.Eventually(t, "executed", func() bool { return len(g.a.executed()) == 2 })
	g.a.set(func() { g.a.swallow = false })
	g.a.cut()
	if got := c.receive(); got != "2" {
		t.Error(got)
	}
	c.want("3", "INCR", "n")
}

// A read, or a write that changed nothing, is not sent again if it could see what its client
// wrote after it. If that write did not take effect, it is.
func TestRepeatedRequestsSeeNothingOfLaterOnes(t *testing.T) {
	for _, applied := range []bool{true, false} {
		g := startGroup(t, "--read-policy", "master")
		c := connect(t, g.addr)
		c.want("OK", "SET", "k", "1")
		g.a.set(func() { g.a.swallow = true })
		for _, request := range []string{"GET k", "SETNX k 9", "GET other", "SET k 2", "GET k"} {
			c.Send(strings.Fields(request)...)
		}
		c.flush()
		testkit.Eventually(t, "executed", func() bool { return len(g.a.executed()) == 6 })
		g.b.takesOver(g.a)
		want := []string{"-UNKNOWN outcome of GET", "-UNKNOWN outcome of SETNX", "-UNKNOWN outcome of GET", "OK", "2"}
		if !applied {
			g.b.set(func() {
				g.b.data["k"] = "1"
				for _, replies := range g.b.links {
					clear(replies)
				}
			})
			want = []string{"1", "-ERR", "nil", "OK", "2"} // the node knows no SETNX
		}
		g.s.say(1, topology.Failover, g.a, g.b)
		g.a.kill()
		g.promote()
		for i, want := range want {
			if got := c.receive(); !strings.HasPrefix(got, want) {
				t.Errorf("applied %v: reply %d: got %q, want %q…", applied, i, got, want)
			}
		}
	}
}

func TestQuestionsAboutTheConnectionSeeNoLaterWrite(t *testing.T) {
	c := &client{}
	later := laterWrites{c: {ofAnything: 2}}
	for request, sees := range map[string]bool{
		"PING": false, "CLIENT TRACKINGINFO": false, "CLIENT GETREDIR": false, "CLIENT NO-TOUCH on": false,
		"CLIENT CACHING no": true, "DBSIZE": true, "GET k": true, "CONFIG GET maxmemory": false,
	} {
		frame := resp.AppendCommand(nil, strings.Fields(request)...)
		if got := later.follow(&entry{client: c, cmd: command.Find(argumentsOf(frame))}, 1); got != sees {
			t.Errorf("%s: may see the later write: %v", request, got)
		}
	}
}

// A master of an earlier release delivers a message at once. The request is not sent again, because
// subscribers may have got the message.
func TestMessageIsNotRepeated(t *testing.T) {
	g := startGroup(t)
	c := connect(t, g.addr)
	c.want("OK", "SET", "k", "1")
	g.a.set(func() { g.a.swallow = true })
	c.Send("PUBLISH", "ch", "m")
	c.flush()
	testkit.Eventually(t, "executed", func() bool { return len(g.a.executed()) == 2 })
	g.b.takesOver(g.a)
	g.s.say(1, topology.Failover, g.a, g.b)
	g.a.kill()
	g.promote()
	if got := c.receive(); !strings.HasPrefix(got, "-UNKNOWN outcome of PUBLISH") {
		t.Error(got)
	}
}

// No more requests are in flight than the node keeps replies of.
func TestWindowOfALink(t *testing.T) {
	g := startGroup(t, "--client-max-pipeline", "10000")
	c := connect(t, g.addr)
	c.want("1", "INCR", "n")
	runOnLoops(g.p, func(l *loop) {
		for c := range l.clients.Values {
			c.share.Lift(math.MaxInt)
		}
	})
	g.a.set(func() { g.a.swallow = true })
	for range 5000 {
		c.Send("INCR", "n")
	}
	c.flush()
	testkit.Eventually(t, "the window is full", func() bool { return len(g.a.executed()) == 1+4096 })
	g.b.takesOver(g.a)
	g.s.say(1, topology.Failover, g.a, g.b)
	g.a.kill()
	g.promote()
	for i := range 5000 {
		if got := c.receive(); got != itoa(i+2) {
			t.Fatalf("reply %d: %s", i, got)
		}
	}
	if got := len(g.b.executed()); got != 5000-4096 {
		t.Errorf("the next master has executed %d requests", got)
	}
}

// The next master knows what a client was popped when its connection broke. If that was
// nothing, the client goes on waiting.
func TestBlockingPopTakesEffectOnce(t *testing.T) {
	g := startGroup(t)
	served, waits := connect(t, g.addr), connect(t, g.addr)
	g.a.set(func() { g.a.data["first"] = "f" })
	waits.want("[first f]", "BLPOP", "first", "0")
	waits.Send("BLPOP", "q", "0")
	waits.flush()
	testkit.Eventually(t, "one is blocked", func() bool { return len(g.a.lines("BLPOP")) == 2 })
	g.a.set(func() { g.a.swallow, g.a.data["full"] = true, "x" })
	served.Send("BLPOP", "full", "0")
	served.flush()
	testkit.Eventually(t, "the other is served", func() bool { return len(g.a.lines("BLPOP")) == 3 })
	g.b.takesOver(g.a)
	g.b.set(func() { g.b.data["q"] = "y" })
	g.s.say(1, topology.Failover, g.a, g.b)
	g.a.kill()
	g.promote()
	if got := served.receive(); got != "[full x]" {
		t.Errorf("who was served got %q", got)
	}
	if got := waits.receive(); got != "[q y]" {
		t.Errorf("who waited got %q", got)
	}
	if got, want := g.b.lines("BLPOP"), []string{"BLPOP q 0"}; !slices.Equal(got, want) {
		t.Errorf("the next master got %q, want %q", got, want)
	}
}

// An EXEC after WATCH that was executed gets its reply. One that was not has failed.
func TestWatchedTransactionInFlight(t *testing.T) {
	for _, applied := range []bool{true, false} {
		g := startGroup(t)
		c := connect(t, g.addr)
		c.want("OK", "WATCH", "k")
		c.want("OK", "MULTI")
		c.want("QUEUED", "INCR", "k")
		g.a.set(func() { g.a.swallow = true })
		c.Send("EXEC")
		c.flush()
		testkit.Eventually(t, "executed", func() bool { return len(g.a.lines("INCR")) == 1 })
		g.b.takesOver(g.a)
		want := "[1]"
		if !applied {
			want = "nil"
			g.b.set(func() { g.b.data, g.b.links = map[string]string{}, map[string]map[uint64]string{} })
		}
		g.s.say(1, topology.Failover, g.a, g.b)
		g.a.kill()
		g.promote()
		if got := c.receive(); got != want {
			t.Errorf("applied %v: got %q, want %q", applied, got, want)
		}
		if got := g.b.lines("INCR"); len(got) > 0 {
			t.Errorf("the next master has executed %q", got)
		}
	}
}

// A transaction that was executed when its reply was lost has changed the session: the client's connection to the
// next master has its database.
func TestSessionChangedByLostTransaction(t *testing.T) {
	g := startGroup(t)
	c := connect(t, g.addr)
	c.do("HELLO", "3")
	c.want("OK", "MULTI")
	for _, request := range []string{"SELECT 3", "SET k v", "CLIENT SETNAME me", "INCR n"} {
		c.want("QUEUED", strings.Fields(request)...)
	}
	g.a.set(func() { g.a.swallow = true })
	c.Send("EXEC")
	c.Send("GET", "k")
	c.flush()
	testkit.Eventually(t, "executed", func() bool { return len(g.a.lines("INCR")) == 1 })
	g.b.takesOver(g.a)
	g.s.say(1, topology.Failover, g.a, g.b)
	g.a.kill()
	g.promote()
	if got := c.receive(); got != "[OK OK OK 1]" {
		t.Errorf("EXEC got %q", got)
	}
	if got := c.receive(); got != "v" {
		t.Errorf("GET after it got %q", got)
	}
	c.want("me", "CLIENT", "GETNAME")
	if got := g.b.lines("SET"); len(got) > 0 {
		t.Errorf("the next master has executed %q", got)
	}
	g.b.set(func() {
		if _, there := g.b.placed["SELECT 3"]; !there {
			t.Error("the next master never got SELECT 3")
		}
	})
}

// A master that restarts before the next one is chosen says that it is no master, and that
// connection is lost too. The next master is still asked about the first connection.
func TestMasterReturnsBeforeTheNextIsAsked(t *testing.T) {
	g := startGroup(t)
	c := connect(t, g.addr)
	c.want("OK", "WATCH", "k")
	c.want("OK", "MULTI")
	c.want("QUEUED", "INCR", "k")
	g.a.set(func() { g.a.swallow = true })
	c.Send("EXEC")
	c.flush()
	testkit.Eventually(t, "executed", func() bool { return len(g.a.lines("INCR")) == 1 })
	g.b.takesOver(g.a)
	met := 0
	g.a.set(func() { g.a.role, met = "none", g.a.accepted })
	g.a.cut()
	testkit.Eventually(t, "the proxy has come back twice", func() (back bool) {
		g.a.set(func() { back = g.a.accepted > met+1 })
		return back
	})
	g.s.say(1, topology.Failover, g.a, g.b)
	g.a.kill()
	g.promote()
	if got := c.receive(); got != "[1]" {
		t.Errorf("got %q", got)
	}
}

// Nobody can tell the outcome of a pop that was sent to a plain Redis. The client is told so,
// once, and nothing is popped again for it. A blocking command that changes nothing is issued
// again.
func TestLostPopAtAPlainNodeIsUnknown(t *testing.T) {
	r := redistest.Start(t)
	_, addr := startProxy(t, "--master", r.Addr)
	direct := connect(t, r.Addr)
	blocked := func(n int) func() bool {
		return func() bool {
			return strings.Contains(direct.do("INFO", "clients"), fmt.Sprintf("blocked_clients:%d\r", n))
		}
	}
	cut := func() { direct.do("CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes") }
	for i, request := range []string{
		"BLPOP q 0", "BRPOP q 0", "BLMOVE q p LEFT LEFT 0", "BRPOPLPUSH q p 0", "BLMPOP 0 1 q LEFT",
		"BZPOPMIN z 0", "BZPOPMAX z 0", "BZMPOP 0 1 z MIN",
	} {
		c := connect(t, addr)
		c.Send(strings.Fields(request)...)
		c.flush()
		testkit.Eventually(t, "blocked", blocked(1))
		cut()
		if got, want := c.receive(), "-UNKNOWN outcome of "+strings.Fields(request)[0]; !strings.HasPrefix(got, want) {
			t.Errorf("%d: %s: got %q", i, request, got)
		}
		testkit.Eventually(t, "it does not wait any more", blocked(0))
		c.want("OK", "SET", "k", "1")
	}
	c := connect(t, addr)
	direct.want("1-1", "XADD", "s", "1-1", "f", "v")
	direct.want("OK", "XGROUP", "CREATE", "s", "g", "$")
	c.Send("XREADGROUP", "GROUP", "g", "me", "BLOCK", "0", "STREAMS", "s", ">")
	c.flush()
	testkit.Eventually(t, "blocked", blocked(1))
	cut()
	if got := c.receive(); !strings.HasPrefix(got, "-UNKNOWN outcome of XREADGROUP") {
		t.Error(got)
	}
	c.Send("XREAD", "BLOCK", "0", "STREAMS", "s", "$")
	c.flush()
	testkit.Eventually(t, "blocked", blocked(1))
	cut()
	testkit.Eventually(t, "it waits again", blocked(1))
	direct.want("2-1", "XADD", "s", "2-1", "f", "v")
	if got := c.receive(); got != "[[s [[2-1 [f v]]]]]" {
		t.Error(got)
	}
}

// A pop that was sent, and about which no master can be asked in time, is answered -UNKNOWN and
// not -UNAVAILABLE.
func TestHeldPopThatWasSentIsUnknown(t *testing.T) {
	g := startGroup(t, "--hold-timeout", "300")
	c := connect(t, g.addr)
	g.a.set(func() { g.a.data["first"] = "f" })
	// The hold is so short that a slow machine may not have connected in time.
	testkit.Eventually(t, "connected", func() bool { return c.do("BLPOP", "first", "0") == "[first f]" })
	c.Send("BLPOP", "q", "0")
	c.flush()
	testkit.Eventually(t, "blocked", func() bool { return slices.Contains(g.a.lines("BLPOP"), "BLPOP q 0") })
	g.s.say(1, topology.Failover, g.a, g.b)
	g.a.kill()
	if got := c.receive(); !strings.HasPrefix(got, "-UNKNOWN outcome of BLPOP") {
		t.Error(got)
	}
}

// The next master after a native one may be a plain Redis, which cannot be asked.
func TestLostPopIsNotRepeatedAtAPlainSuccessor(t *testing.T) {
	g := startGroup(t)
	c := connect(t, g.addr)
	c.Send("BLPOP", "q", "0")
	c.flush()
	testkit.Eventually(t, "blocked", func() bool { return len(g.a.lines("BLPOP")) == 1 })
	g.b.set(func() { g.b.plain = true })
	g.s.say(1, topology.Failover, g.a, g.b)
	g.a.kill()
	g.promote()
	if got := c.receive(); !strings.HasPrefix(got, "-UNKNOWN outcome of BLPOP") {
		t.Error(got)
	}
	c.want("OK", "SET", "k", "1")
	if got := g.b.lines("BLPOP"); len(got) > 0 {
		t.Errorf("the plain one got %q", got)
	}
}

// A proxy that has missed the start of a switchover waits for a slow old master if only that one knows an outcome, and
// no longer than until it has answered.
func TestLateAnswerAfterAMissedSwitchover(t *testing.T) {
	t.Parallel()
	for name, refuses := range map[string]bool{"refusal": true, "reply": false} {
		t.Run(name, func(t *testing.T) {
			g := startGroup(t)
			countQueues := func(matches func(*nodeQueue) bool) int {
				return g.p.sumLoops(func(l *loop) (n int) {
					for c := range l.clients.Values {
						if matches(c.queues.anyMaster()) {
							n++
						}
					}
					return n
				})
			}
			c := connect(t, g.addr)
			c.want("OK", "SET", "k", "v")
			c.want("OK", "SET", "k", "v") // the first may have left open whether a login is needed, and MIGRATE would wait for that query
			g.b.set(func() { g.b.role, g.b.epoch, g.b.refuse, g.b.knowsAll = "master", 2, "", true })
			executor := g.a
			g.a.set(func() { // it answers nothing meanwhile
				if refuses {
					g.a.role, g.a.refuse, executor = "replica", "replica", g.b
				}
				c.post("MIGRATE elsewhere 6379 k 0 1000")
				testkit.Eventually(t, "sent", func() bool {
					return countQueues(func(nq *nodeQueue) bool {
						at := nq.fifo.find(func(e *entry) bool { return e.cmd == command.Named("migrate") })
						return at >= 0 && at < nq.fifo.inFlight()
					}) > 0
				})
				g.s.say(2, topology.Stable, g.b, g.a)
				g.awaitView(t, "b is master", epochTwo)
				time.Sleep(3 * switchGrace) // the delay under test
			})
			got := c.receive()
			if strings.HasPrefix(got, "-UNKNOWN") || len(executor.lines("MIGRATE")) != 1 {
				t.Errorf("the client got %q, the old master %q and the new one %q", got, g.a.lines("MIGRATE"), g.b.lines("MIGRATE"))
			}
			if countQueues(func(nq *nodeQueue) bool { return nq.graceTimer != nil }) > 0 {
				t.Error("the proxy still waits for the old master, which has answered")
			}
		})
	}
}
