package engine

import (
	"strings"
	"testing"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/election/topology"
	"holdfast/proxy/internal/route"
)

// outageGroup is a proxy in front of a redis-server that the sentinel can declare out of service.
type outageGroup struct {
	group
	t      *testing.T
	direct *conn
}

func startOutageGroup(t *testing.T, flags ...string) *outageGroup {
	server := redistest.Start(t)
	g := &outageGroup{group: group{a: &fakeNode{addr: server.Addr}, s: startSentinel(t)}, t: t, direct: connect(t, server.Addr)}
	g.p, g.addr = startProxy(t, append([]string{"--sentinels", g.s.addr, "--group", "g"}, flags...)...)
	g.enter(topology.Stable)
	return g
}

func (g *outageGroup) enter(phase topology.Phase) {
	g.s.say(1, phase, g.a)
	g.awaitView(g.t, string(phase), func(t *topology.Topology) bool { return t.Phase == phase })
}

// loseMaster begins an outage and ends the proxy's connections.
func (g *outageGroup) loseMaster() {
	g.enter(topology.Failover)
	g.direct.do("CLIENT", "KILL", "TYPE", "normal")
}

func (g *outageGroup) awaitBlocked() {
	testkit.Eventually(g.t, "a client is blocked", func() bool { return strings.Contains(g.direct.do("INFO", "clients"), "blocked_clients:1\r") })
}

// post sends requests without waiting for their replies.
func (c *conn) post(requests ...string) {
	c.t.Helper()
	for _, r := range requests {
		c.Send(strings.Fields(r)...)
	}
	if err := c.Flush(c.ctx); err != nil {
		c.t.Fatal(err)
	}
}

// expectPrefixes reads one reply for each prefix.
func (c *conn) expectPrefixes(prefixes ...string) {
	c.t.Helper()
	for _, want := range prefixes {
		if got := c.receive(); !strings.HasPrefix(got, want) {
			c.t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestXReadFromTheEndSkipsNothingAtPlainRedis(t *testing.T) {
	t.Parallel()
	const entries = "[[old [[2-0 [f v]]]] [missing [[1-0 [f v]]]]]"
	g := startOutageGroup(t)
	for _, x := range []struct{ user, own, want string }{
		{"+@all", "+@all", entries},
		{"+xread", "+@all", entries},
		{"+xread", "-xrevrange", "-UNBLOCKED "},
	} {
		g.direct.want("OK", "ACL", "SETUSER", "reader", "reset", "on", ">p", "~*", x.user)
		g.direct.post("ACL SETUSER default "+x.own, "FLUSHALL", "XADD old 1 f v")
		g.direct.expectPrefixes("OK", "OK", "1-0")
		c := connect(t, g.addr)
		c.post("AUTH reader p", "XREAD BLOCK 30000 STREAMS old missing $ $")
		g.awaitBlocked()
		g.loseMaster()
		g.direct.post("XADD old 2 f v", "XADD missing 1 f v")
		g.direct.expectPrefixes("2-0", "1-0")
		g.enter(topology.Stable)
		c.expectPrefixes("OK", x.want)
	}
}

func TestLookupThatCannotConnectHoldsWritesBack(t *testing.T) {
	t.Parallel()
	p, addr := startProxy(t, "--master", freeport.Addr(t), "--requirepass", "p", "--hold-timeout", "1m")
	c := connect(t, addr)
	c.post("AUTH p", "XREAD BLOCK 0 STREAMS s $")
	testkit.Eventually(t, "the gate closes", p.lookups.closed.Load)
	c.Close()
	testkit.Eventually(t, "the gate opens", func() bool { return !p.lookups.closed.Load() })
}

func TestHeldXReadPrecedesLaterWrites(t *testing.T) {
	t.Parallel()
	t.Run("shared connection", func(t *testing.T) { heldXReadAfter(t, "UNWATCH") })
	t.Run("dedicated connection", func(t *testing.T) { heldXReadAfter(t, "WATCH", "k") })
}

func heldXReadAfter(t *testing.T, first ...string) {
	g := startOutageGroup(t, "--event-loops", "2")
	g.direct.want("OK", "ACL", "SETUSER", "reader", "on", ">p", "~*", "+@all", "-xrevrange") // needs two lookups, so it is slower
	reader, writer := connect(t, g.addr), connect(t, g.addr)
	reader.want("OK", "AUTH", "reader", "p")
	reader.want("OK", first...)
	writer.want("0", "DEL", "s")
	g.enter(topology.Failover)
	reader.post("XADD s 1 by reader", "XREAD BLOCK 30000 STREAMS s $")
	testkit.Eventually(t, "the XREAD is held", g.p.lookups.closed.Load)
	writer.post("XADD s 2 by writer")
	testkit.Eventually(t, "the XADD is held", func() bool { return g.p.hold.commands.Load() >= 3 })
	g.enter(topology.Stable)
	reader.expectPrefixes("1-0", "[[s [[2-0 [by writer]]]]]")
}

func TestXReadOfANewClientPrecedesLaterWrites(t *testing.T) {
	t.Parallel()
	for _, setup := range [][]string{nil, {"SELECT 1"}, {"AUTH reader p", "CLIENT SETNAME n", "SELECT 1"}} {
		g := startOutageGroup(t, "--event-loops", "1")
		g.direct.want("OK", "ACL", "SETUSER", "reader", "on", ">p", "~*", "&*", "+@all")
		writer := connect(t, g.addr)
		for _, request := range append(setup, "SET k v") {
			writer.want("OK", strings.Fields(request)...)
		}
		g.enter(topology.Failover)
		reader := connect(t, g.addr)
		reader.post(append(setup, "XREAD BLOCK 30000 STREAMS s $")...)
		testkit.Eventually(t, "the XREAD is held", g.p.lookups.closed.Load)
		held := g.p.hold.commands.Load()
		writer.post("XADD s 1 f v")
		testkit.Eventually(t, "the XADD is held", func() bool { return g.p.hold.commands.Load() > held })
		g.enter(topology.Stable)
		for range setup {
			reader.expectPrefixes("OK")
		}
		reader.expectPrefixes("[[s [[1-0 [f v]]]]]")
	}
}

func TestOvertakenXReadFails(t *testing.T) {
	t.Parallel()
	g := startOutageGroup(t)
	c := connect(t, g.addr)
	g.enter(topology.Failover)
	c.post("XREAD BLOCK 3000 STREAMS s $", "PING")
	testkit.Eventually(t, "the XREAD is held", g.p.lookups.closed.Load)
	g.p.lookups.giveUp()
	g.enter(topology.Stable)
	c.expectPrefixes("-UNBLOCKED ", "PONG")
}

// A write can reach the gate on a connection whose master has just died. The outage that follows must not use
// up the time that the lookups have at the next master.
func TestOutageDoesNotCountAsWaitingForALookup(t *testing.T) {
	t.Parallel()
	g := startOutageGroup(t, "--hold-timeout", "1m")
	writer := connect(t, g.addr)
	writer.want("OK", "SET", "k", "1")
	gate, lookup := g.p.lookups, &streamLookup{client: new(client)}
	timed := func() bool {
		gate.mu.Lock()
		defer gate.mu.Unlock()
		return gate.limit != nil
	}
	gate.add(lookup)
	writer.post("SET k 2")
	testkit.Eventually(t, "the write waits", timed)
	g.loseMaster()
	testkit.Eventually(t, "the time limit has ended", func() bool { return !timed() })
	if lookup.overtaken.Load() {
		t.Error("the lookup counts as overtaken, although no write could be sent")
	}
	g.enter(topology.Stable)
	testkit.Eventually(t, "the write waits at the next master", timed)
	gate.remove(lookup)
	writer.expectPrefixes("OK")
}

func TestTimeBlockedIsNotTimeHeld(t *testing.T) {
	t.Parallel()
	g := startOutageGroup(t, "--hold-timeout", "1s")
	c := connect(t, g.addr)
	c.post("XREAD BLOCK 0 STREAMS s 0", "XADD s 2 f v")
	g.awaitBlocked()
	time.Sleep(g.p.cfg.HoldTimeout)
	g.direct.do("CLIENT", "KILL", "TYPE", "normal")
	g.direct.want("1-0", "XADD", "s", "1", "f", "v")
	c.expectPrefixes("[[s [[1-0 [f v]]]]]", "2-0")
}

func TestRemainingTimeoutOfEveryBlockingCommand(t *testing.T) {
	const seconds, ms = "5 3.000", "5000 3000"
	covered := map[*command.Command]bool{}
	for form, times := range map[string]string{
		"BLPOP a b ?": seconds, "BRPOP a ?": seconds, "BRPOPLPUSH a b ?": seconds, "BLMOVE a b LEFT LEFT ?": seconds,
		"BLMPOP ? 1 a LEFT": seconds, "BZPOPMIN a ?": seconds, "BZPOPMAX a ?": seconds, "BZMPOP ? 1 a MIN": seconds,
		"WAIT 1 ?": ms, "WAITAOF 0 1 ?": ms, "XREAD COUNT 1 BLOCK ? STREAMS block 9000": ms,
		"XREADGROUP GROUP block 9000 BLOCK ? STREAMS a >": ms, "XREADGROUP GROUP streams c NOACK BLOCK ? STREAMS a >": ms,
		"BLPOP over ?": "1 0.001", "BLPOP endless ?": "0 0", "BLPOP huge ?": "1e30 1e30", "BLPOP invalid ?": "nan nan",
		"WAIT 2 ?": "5000.5 5000.5", "XREAD STREAMS block ?": "9000 9000",
	} {
		request := func(i int) []byte {
			return resp.AppendCommand(nil, strings.Fields(strings.Replace(form, "?", strings.Fields(times)[i], 1))...)
		}
		e := &entry{cmd: command.Lookup([]byte(strings.Fields(form)[0])), extra: &extra{issuedAt: 1000}}
		covered[e.cmd] = true
		if got := withRemainingTimeout(e, request(0), 3000); string(got) != string(request(1)) {
			t.Errorf("got %q, want %q", got, request(1))
		}
	}
	for _, cmd := range command.All {
		if route.ClassOf(cmd) == route.Block && !covered[cmd] {
			t.Errorf("%s blocks and has no row", cmd.Name)
		}
	}
}

// In a cluster, only the writes to the XREAD's shard wait for it.
func TestHeldXReadPrecedesLaterWritesInACluster(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newRouting(t, clustertest.Start(t, 2, 0), "--hold-timeout", "1m")
	tag, elsewhere, gate := r.tag(t, r.a), r.tag(t, r.b), r.proxy.lookupGateOf(r.proxy.source.Layout().ShardAt(r.a.Addr))
	slot := itoa(r.Slot(tag))
	for name, outage := range map[string]struct{ begin, end func() }{
		"no-connection": {r.a.Kill, r.a.Restart},
		"refusals":      {func() { r.a.Do("CLUSTER", "DELSLOTS", slot) }, func() { r.a.Do("CLUSTER", "ADDSLOTS", slot) }},
	} {
		reader, writer, other := connect(t, r.addr), connect(t, r.addr), connect(t, r.addr)
		reader.want("OK", "SET", tag, "v")
		outage.begin()
		sendTagged(reader, tag+name, "XREAD BLOCK 30000 STREAMS # $")
		testkit.Eventually(t, "the XREAD is held", gate.closed.Load)
		sendTagged(writer, tag+name, "XADD # 1 f v")
		r.await(t, "the XADD is held", 2, func(r *router) int { return r.ring.len() })
		other.want("OK", "SET", elsewhere, "v")
		outage.end()
		wantInOrder(writer, "1-0")
		if got := reader.receive(); got != "[["+tag+name+" [[1-0 [f v]]]]]" && !strings.HasPrefix(got, "-UNBLOCKED ") { // the error follows an outage of more than lookupWait
			t.Errorf("%s: XREAD answered %s", name, got)
		}
		r.Settle()
	}
}

// A lookup whose slot has gone to another shard delays only the writes to that shard.
func TestLookupLeavesItsGateForAnother(t *testing.T) {
	var from, to lookupGate
	lookup := new(streamLookup)
	from.add(lookup)
	to.add(lookup)
	if from.closed.Load() || !to.closed.Load() {
		t.Errorf("the old gate is closed: %t; the new one: %t", from.closed.Load(), to.closed.Load())
	}
}

// The place that an XREAD has reserved behind a login must not pass to the next XREAD, which waits for the first.
func TestPipelinedXReadsKeepNoGateClosedInACluster(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	nodes := clustertest.Start(t, 1, 0)
	p, addr := startProxy(t, "--cluster", nodes.Seeds(), "--hold-timeout", "1m", "--event-loops", "1")
	reader := connect(t, addr)
	reader.want("OK", "SET", "k", "v")
	nodes.Nodes[0].Kill()
	sendTagged(reader, "", "HELLO 3 AUTH default any", "XREAD BLOCK 0 STREAMS s $", "XREAD BLOCK 0 STREAMS s $")
	testkit.Eventually(t, "the XREAD is held", func() bool {
		sendTagged(reader, "", "PING") // the proxy examines the input when more arrives
		return p.lookups.closed.Load()
	})
	nodes.Nodes[0].Restart()
	testkit.Eventually(t, "the gate opens", func() bool { return !p.lookups.closed.Load() })
}
