package engine

import (
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/election/topology"
)

// startFreshGroup returns a group with fresh reads, and a client. With the policy "replica", the replica is in use.
func startFreshGroup(t *testing.T, policy string) (*group, *conn) {
	t.Helper()
	g := &group{a: startNode(t, "run-a", "master"), b: startNode(t, "run-b", "replica"), s: startSentinel(t)}
	for _, n := range []*fakeNode{g.a, g.b} {
		n.set(func() { n.capa, n.data["k"] = protocol.CapFresh, "old" })
	}
	g.s.say(1, topology.Stable, g.a, g.b)
	g.p, g.addr = startProxy(t, "--sentinels", g.s.addr, "--group", "g", "--event-loops", "1", "--consistency", "fresh", "--read-policy", policy)
	c := connect(t, g.addr)
	if policy == "replica" {
		awaitReadAtReplica(t, g.p, c, "old")
	}
	return g, c
}

// write changes k as a client of another proxy would.
func (n *fakeNode) write(value string) { n.set(func() { n.data["k"], n.offset = value, n.offset+10 }) }

// times returns how often the node has executed a request.
func (n *fakeNode) times(request string) int {
	return len(slices.DeleteFunc(n.executed(), func(r string) bool { return r != request }))
}

// holdHead sends a GET of k, and returns when the master has determined its answer to the round's query. That answer
// leaves on release.
func (g *group) holdHead(t *testing.T, c *conn) (release func()) {
	t.Helper()
	heads, before := make(chan struct{}), g.a.times("HEAD")
	g.a.set(func() { g.a.heads = heads })
	c.sendNow("GET", "k")
	testkit.Eventually(t, "the master has the query", func() bool { return g.a.times("HEAD") > before })
	return func() { close(heads) }
}

func (c *conn) sendNow(args ...string) {
	c.t.Helper()
	c.Send(args...)
	if err := c.Flush(c.ctx); err != nil {
		c.t.Fatal(err)
	}
}

// unreadInput returns how many bytes of its clients' input the proxy has received and not dispatched.
func (g *group) unreadInput() int {
	return g.p.sumLoops(func(l *loop) (n int) {
		for c := range l.clients.Values {
			n += int(c.input.received - c.input.consumed)
		}
		return n
	})
}

func TestRoundCoversOnlyEarlierInput(t *testing.T) {
	for _, who := range []string{"same client", "other client"} {
		t.Run(who, func(t *testing.T) {
			t.Parallel()
			g, first := startFreshGroup(t, "replica")
			second := first
			if who == "other client" {
				second = connect(t, g.addr)
			}
			release := g.holdHead(t, first)
			one := g.unreadInput()
			g.a.write("new")
			second.sendNow("GET", "k")
			testkit.Eventually(t, "the proxy has the second read", func() bool { return g.unreadInput() == 2*one })
			release()
			first.receive()
			if got := second.receive(); got != "new" {
				t.Errorf("a read that began after the write returned %q", got)
			}
		})
	}
}

func TestRoundCoversNoReadAfterOtherRequests(t *testing.T) {
	t.Parallel()
	g, c := startFreshGroup(t, "replica")
	c.Send("GET", "k")
	c.Send("FLUSHALL")    // its reply comes without its position
	c.Send("SELECT", "0") // waits for that reply
	c.Send("GET", "k")
	if got := []string{c.receive(), c.receive(), c.receive(), c.receive()}; got[3] != "nil" || g.a.times("FLUSHALL") != 1 {
		t.Errorf("replies: %q", got)
	}
}

// The old master still answers HOLDFAST EPOCH, with a position that the replica has.
func TestFormerMasterGivesNoPosition(t *testing.T) {
	t.Parallel()
	g, c := startFreshGroup(t, "replica")
	next := startNode(t, "run-c", "master")
	next.set(func() { next.epoch, next.data["k"] = 2, "new" })
	g.a.set(func() { g.a.role, g.a.refuse = "replica", "READONLY" })
	before := g.p.Counts()
	c.sendNow("GET", "k")
	testkit.Eventually(t, "the round has ended", func() bool { return g.p.Counts().Rounds > before.Rounds })
	g.s.say(2, topology.Stable, next, g.b)
	if got := c.receive(); got != "new" {
		t.Errorf("got %q", got)
	}
}

func TestFailedRoundSendsReadsToTheMaster(t *testing.T) {
	for name, fail := range map[string]func(*testing.T, *group, *conn){
		"error": func(_ *testing.T, g *group, c *conn) {
			g.a.set(func() { g.a.busy = 1 })
			c.sendNow("GET", "k")
		},
		"lost connection": func(t *testing.T, g *group, c *conn) {
			defer g.holdHead(t, c)()
			g.a.cut()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g, c := startFreshGroup(t, "replica")
			g.a.write("new")
			fail(t, g, c)
			if got, failed := c.receive(), g.p.Counts().FailedRounds; got != "new" || failed != 1 {
				t.Errorf("got %q after %d failed rounds", got, failed)
			}
		})
	}
}

func TestReplicaReachesTheMastersPosition(t *testing.T) {
	t.Parallel()
	g, c := startFreshGroup(t, "replica")
	g.a.write("new")
	g.b.set(func() { g.b.reach = func() { g.b.data["k"], g.b.offset = "new", g.b.offset+10 } })
	heads, atMaster, reaches := g.a.times("HEAD"), g.a.times("GET k"), g.b.times("REACH")
	for range 5 {
		c.Send("GET", "k")
	}
	for range 5 {
		if got := c.receive(); got != "new" {
			t.Errorf("got %q", got)
		}
	}
	if g.a.times("GET k") != atMaster || g.a.times("HEAD") != heads+1 || g.b.times("REACH") != reaches+1 {
		t.Errorf("a pipeline needs one HEAD and one REACH; the master has executed %q, the replica %q", g.a.executed(), g.b.executed())
	}

	g.b.set(func() { g.b.reach = nil })
	g.a.write("newer")
	c.want("newer", "GET", "k")
}

func TestMasterDecidesWhetherAKeyHasExpired(t *testing.T) {
	t.Parallel()
	g, c := startFreshGroup(t, "replica")
	g.a.set(func() { g.a.data["expired"] = "extended" })
	c.wantPipeline("", "GET k => old", "GET expired => extended", "PING => PONG", "GET k => old")
	awaitReadAtReplica(t, g.p, c, "old")
}

// noteLongRead makes the replica count as having just run a long read, for the rest of the test.
func (g *group) noteLongRead() {
	g.p.sumLoops(func(l *loop) int {
		l.nodeAt(g.b.addr).longRead.seenAt = l.engine.clock.now() + uint64(time.Hour.Milliseconds())
		return 0
	})
}

func TestLongReadHidesNoRenewedKey(t *testing.T) {
	t.Parallel()
	g, c := startFreshGroup(t, "replica")
	g.noteLongRead()
	for _, name := range []string{"GET", "HGETALL", "SMEMBERS"} {
		if c.do(name, "expired"); g.a.times(name+" expired") != 1 {
			t.Errorf("the master has not repeated %s", name)
		}
	}
	for _, consistency := range []string{"session", "eventual"} {
		g, c := readingGroup(t, "--consistency", consistency, "--read-policy", "replica")
		g.a.set(func() { g.a.data["expired"] = "extended" })
		c.want("nil", "GET", "expired")
		g.noteLongRead()
		c.want("extended", "GET", "expired")
	}
}

func TestMasterRepeatsReadsThatAReplicaAnswersLate(t *testing.T) {
	t.Parallel()
	g, c := startFreshGroup(t, "replica")
	g.noteLongRead()
	g.a.write("new")
	g.b.set(func() {
		g.b.reach = func() {
			g.b.data["k"], g.b.offset = "late", g.b.offset+20
			g.p.sumLoops(func(l *loop) int {
				for p := range l.pools {
					p.rounds.knownAt, p.rounds.asking = p.rounds.knownAt-lateAfter, true
				}
				return 0
			})
		}
	})
	c.want("new", "GET", "k")
}

func TestOnlyCostlyFreshReadsGoToReplicas(t *testing.T) {
	t.Parallel()
	g, c := startFreshGroup(t, "prefer-replica")
	large := strings.Repeat("x", 16<<10)
	for _, n := range []*fakeNode{g.a, g.b} {
		n.set(func() { n.data["large"] = large })
	}
	testkit.Eventually(t, "the replica takes large reads, and the small ones between them", func() bool {
		c.want(large, "GET", "large")
		c.want("old", "GET", "k")
		return g.b.times("GET large") > 0 && g.b.times("GET k") > 0
	})
	for range 200 {
		c.want("old", "GET", "k")
	}
	before := g.p.Counts()
	c.want("old", "GET", "k")
	if after := g.p.Counts(); after.Rounds != before.Rounds || after.ToReplica != before.ToReplica {
		t.Error("small reads have not returned to the master")
	}
}

func TestReplyInPiecesCountsAsCostly(t *testing.T) {
	t.Parallel()
	g, c := startFreshGroup(t, "prefer-replica")
	large := strings.Repeat("x", 2*piecesFrom)
	g.a.set(func() { g.a.data["large"] = large })
	c.want("["+large+" "+large+"]", "MGET", "large", "large") // a single value would not go to pieces
	g.p.sumLoops(func(l *loop) int {
		if !l.readCost.FavorsReplica(command.Find([][]byte{[]byte("MGET")})) {
			t.Error("the next such read would go to the master again")
		}
		return 0
	})
}

func TestSmallFreshReadsKeepAReplicaReady(t *testing.T) {
	t.Parallel()
	g, c := startFreshGroup(t, "prefer-replica")
	testkit.Eventually(t, "the replica could take a slow read", func() bool {
		c.want("old", "GET", "k")
		return g.p.sumLoops(func(l *loop) (ready int) {
			for pool := range l.pools {
				if len(pool.replicas) > 0 && pool.replicas[0].ready() {
					ready++
				}
			}
			return ready
		}) > 0
	})
}

func TestMasterAnswersUntilAllNodesKnowRounds(t *testing.T) {
	for _, earlier := range []int{0, 1, 2} {
		t.Run([]string{"master", "first replica", "second replica"}[earlier], func(t *testing.T) {
			t.Parallel()
			nodes, s := []*fakeNode{startNode(t, "a", "master"), startNode(t, "b", "replica"), startNode(t, "c", "replica")}, startSentinel(t)
			for i, n := range nodes {
				if i != earlier {
					n.set(func() { n.capa = protocol.CapFresh })
				}
			}
			s.say(1, topology.Stable, nodes[0], nodes[1:]...)
			p, addr := startProxy(t, "--sentinels", s.addr, "--group", "g", "--consistency", "fresh", "--read-policy", "replica")
			c := connect(t, addr)
			for range 20 {
				c.want("nil", "GET", "k")
			}
			if n := p.Counts(); n.Rounds > 0 || n.ToReplica > 0 {
				t.Fatalf("%d rounds, %d reads at replicas", n.Rounds, n.ToReplica)
			}
			nodes[earlier].set(func() { nodes[earlier].capa = protocol.CapFresh })
			nodes[earlier].cut()
			awaitReadAtReplica(t, p, c, "nil")
		})
	}
}

func TestFreshReadsSpreadOverReplicas(t *testing.T) {
	t.Parallel()
	nodes, s := []*fakeNode{startNode(t, "a", "master"), startNode(t, "b", "replica"), startNode(t, "c", "replica")}, startSentinel(t)
	for _, n := range nodes {
		n.set(func() { n.capa, n.data["k"] = protocol.CapFresh, n.runID })
	}
	s.say(1, topology.Stable, nodes[0], nodes[1:]...)
	_, addr := startProxy(t, "--sentinels", s.addr, "--group", "g", "--consistency", "fresh", "--read-policy", "replica")
	first := connect(t, addr)
	first.do("GET", "k")
	second := connect(t, addr)
	testkit.Eventually(t, "each client has its own replica", func() bool {
		both := first.do("GET", "k") + second.do("GET", "k")
		return both == "bc" || both == "cb"
	})
}

func TestMasterAnswersFreshReadsBesideARedisReplica(t *testing.T) {
	t.Parallel()
	a, b, s := startNode(t, "a", "master"), startNode(t, "b", "replica"), startSentinel(t)
	const stream = "master_replid:x\r\nmaster_repl_offset:100\r\n"
	a.set(func() { a.capa, a.data["k"], a.info = protocol.CapFresh, "new", stream })
	b.set(func() {
		b.plain, b.info = true, stream+"role:slave\r\nmaster_link_status:up\r\nslave_repl_offset:100\r\n"
	})
	s.say(1, topology.Stable, a, b)
	_, addr := startProxy(t, "--sentinels", s.addr, "--group", "g", "--consistency", "fresh", "--read-policy", "replica", "--hold-timeout", "5s")
	connect(t, addr).want("new", "GET", "k")
}

func TestFixedMasterAnswersFreshReads(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", "master"), startNode(t, "b", "replica")
	_, addr := startProxy(t, "--master", a.addr, "--replicas", b.addr, "--read-policy", "replica")
	a.write("new")
	connect(t, addr).want("new", "GET", "k")
}

func TestNearestFollowsTheDistances(t *testing.T) {
	for _, consistency := range []string{"eventual", "session", "fresh"} {
		t.Run(consistency, func(t *testing.T) {
			t.Parallel()
			nodes, s := []*fakeNode{startNode(t, "a", "master"), startNode(t, "b", "replica"), startNode(t, "c", "replica")}, startSentinel(t)
			for _, n := range nodes {
				n.set(func() {
					n.capa, n.data["k"] = protocol.CapFresh, n.runID
					n.info = "master_replid:x\r\nmaster_repl_offset:100\r\n"
					if n.role == "replica" {
						n.info += "role:slave\r\nmaster_link_status:up\r\nslave_repl_offset:100\r\n"
					}
				})
			}
			s.say(1, topology.Stable, nodes[0], nodes[1:]...)
			_, addr := startProxy(t, "--sentinels", s.addr, "--group", "g", "--consistency", consistency, "--read-policy", "nearest", "--max-replica-lag", "200ms")
			c := connect(t, addr)
			for _, nearest := range []int{2, 0, 1} {
				for i, n := range nodes {
					n.set(func() { n.pollDelay = map[bool]time.Duration{false: 10 * time.Millisecond}[i == nearest] })
				}
				testkit.Eventually(t, "the nearest node answers", func() bool { return c.do("GET", "k") == nodes[nearest].runID })
			}
		})
	}
}
