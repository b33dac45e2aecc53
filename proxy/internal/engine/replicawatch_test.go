package engine

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/election/topology"
	"holdfast/proxy/internal/freshness"
	"holdfast/proxy/internal/reload"
	"holdfast/proxy/internal/route"
)

// readingGroup is a group whose client reads from the replica. The key "who" names the node that answers.
func readingGroup(t *testing.T, flags ...string) (*group, *conn) {
	g := startSessionGroup(t, flags...)
	g.a.set(func() { g.a.data["who"], g.a.info = "master", replicationInfo("master", "", 100) })
	g.b.set(func() {
		g.b.data["who"], g.b.info, g.b.capa = "replica", replicationInfo("slave", "up", 100), protocol.CapShared
	})
	c := connect(t, g.addr)
	c.awaitReader("replica")
	return g, c
}

func replicationInfo(role, link string, offset int) string {
	return fmt.Sprintf("role:%s\r\nmaster_link_status:%s\r\nmaster_replid:r\r\nmaster_repl_offset:%d\r\n", role, link, offset)
}

func (c *conn) awaitReader(who string) {
	c.t.Helper()
	testkit.Eventually(c.t, "the "+who+" answers reads", func() bool {
		got := c.do("GET", "who")
		if got != "master" && got != "replica" {
			c.t.Fatalf("a read was answered %s", got)
		}
		return got == who
	})
}

// throttle lets a node run for only a moment in each period, until it is told to end.
func (n *fakeNode) throttle(period time.Duration) (end func()) {
	stop := make(chan struct{})
	go func() {
		for {
			n.set(func() { time.Sleep(period) })
			select {
			case <-stop:
				return
			case <-time.After(time.Millisecond):
			}
		}
	}()
	return func() { close(stop) }
}

func TestReadsLeaveAFaultyReplicaAndReturn(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	reports := func(link string, offset int) func(*fakeNode) func() {
		return func(b *fakeNode) func() {
			b.set(func() { b.info = replicationInfo("slave", link, offset) })
			return func() { b.set(func() { b.info = replicationInfo("slave", "up", 100) }) }
		}
	}
	for name, x := range map[string]struct {
		kind  string
		begin func(b *fakeNode) (end func())
	}{
		"throttled":               {"replica-slow", func(b *fakeNode) func() { return b.throttle(300 * time.Millisecond) }},
		"cut off from the proxy":  {"replica-unreachable", func(b *fakeNode) func() { b.mu.Lock(); return b.mu.Unlock }},
		"cut off from its master": {"replica-stale", reports("up", 90)},
		"loading":                 {"replica-stale", reports("down", 100)},
		"answers only polls": {"replica-slow", func(b *fakeNode) func() {
			b.set(func() { b.swallow = true })
			return func() { b.set(func() { b.swallow = false }); b.cut() }
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g, c := readingGroup(t, "--max-replica-lag", "200")
			func() {
				defer x.begin(g.b)()
				testkit.Eventually(t, "INFO names "+x.kind, func() bool {
					c.awaitReader("master")
					return strings.Contains(c.do("INFO", "proxy"), ":"+x.kind+" reads avoid the replica "+g.b.addr)
				})
			}()
			c.awaitReader("replica")
		})
	}
}

func TestSlowReplicaIsTheLastResort(t *testing.T) {
	t.Parallel()
	g, c := readingGroup(t, "--read-policy", "replica")
	defer g.b.throttle(150 * time.Millisecond)()
	testkit.Eventually(t, "the slow replica answers", func() bool {
		isSlow := strings.Contains(c.do("INFO", "proxy"), "replica-slow")
		return c.do("GET", "who") == "replica" && isSlow
	})
}

// A read that keeps its replica busy finishes there, also when the sentinels take the replica to be down.
// The reads of other clients move to the master.
func TestLongReadStaysAtItsReplica(t *testing.T) {
	t.Parallel()
	g, c := readingGroup(t, "--event-loops", "1")
	other := connect(t, g.addr)
	other.awaitReader("replica")
	g.b.mu.Lock()
	l := g.p.allLoops()[0]
	l.io.Post(func() { // in one step, so that no check comes before the replica's report
		nq := nthClient(l, 1).pinnedPool().replicas[0]
		nq.node.executesLong = true
		reportNextAsLong(nq)
		for id := range int64(2) {
			nthClient(l, id+1).send(nq, specOf(nil), route.Read, freshness.NoKeys, []byte("GET who\r\n"))
		}
	})
	if got := other.receive(); got != "master" {
		t.Errorf("the other read was answered %q", got)
	}
	down := *g.p.watch.Current()
	down.Version, down.Replicas = down.Version+1, []topology.Node{{Addr: g.b.addr}}
	g.p.watch.Offer(&down)
	g.awaitView(t, "the replica is down", func(t *topology.Topology) bool { return !t.Replicas[0].Up })
	g.b.mu.Unlock()
	if got := c.receive(); got != "replica" {
		t.Errorf("the long read was answered %q", got)
	}
	other.want("1", "INCR", "n") // it gets no second reply
}

// The proxy follows a failover while its first sentinel accepts connections and says nothing.
func TestSilentSentinelHoldsNoFailoverUp(t *testing.T) {
	t.Parallel()
	mute, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer mute.Close()
	a, b := startNode(t, "run-a", "master"), startNode(t, "run-b", "master")
	behind, current := startSentinel(t), startSentinel(t)
	behind.say(1, topology.Stable, a, b)
	current.say(1, topology.Stable, a, b)
	_, addr := startProxy(t, "--sentinels", mute.Addr().String()+" "+behind.addr+" "+current.addr, "--group", "g")
	c := connect(t, addr)
	c.want("run-a", "WHO")
	current.say(2, topology.Stable, b, a)
	testkit.Eventually(t, "the new master answers", func() bool { return c.do("WHO") == "run-b" })
}

// A read behind a long one does not overtake an earlier read of its client that the replica has refused.
func TestMovedReadsKeepTheirOrder(t *testing.T) {
	t.Parallel()
	g, _ := readingGroup(t, "--event-loops", "1")
	g.a.set(func() { g.a.data["a"], g.a.data["b"] = "first", "second" })
	c := connect(t, g.addr)
	stall := func(l *loop) int {
		busy, other := nthClient(l, 1), nthClient(l, 2)
		nq := busy.pinnedPool().replicas[0]
		if !nq.ready() || nq.fifo.len() > 0 {
			return 0
		}
		other.send(nq, specOf(nil), route.Read, freshness.NoKeys, []byte("GET a\r\n"))
		busy.send(nq, specOf(nil), route.Read, freshness.NoKeys, []byte("GET who\r\n"))
		other.send(nq, specOf(nil), route.Read, freshness.NoKeys, []byte("GET b\r\n"))
		nq.fifo.markSent(nq.fifo.len())
		nq.conn.takeRefusal([]byte("-MASTERDOWN no link\r\n"))
		nq.repeatAtMaster(func(c *client) bool { return c != busy })
		nq.conn.fail("it has ended")
		return 1
	}
	testkit.Eventually(t, "the replica's connection is idle", func() bool {
		c.awaitReader("replica")
		return g.p.sumLoops(stall) > 0
	})
	if got := c.receive() + " " + c.receive(); got != "first second" {
		t.Errorf("the replies are %q", got)
	}
}

// The master's answer begins the questions to the replicas. It must not begin another one to the master.
func TestMasterAmongTheReplicasIsPolledOnceARound(t *testing.T) {
	t.Parallel()
	a, began := startNode(t, "run-a", "master"), time.Now()
	startProxy(t, "--master", a.addr, "--replicas", a.addr, "--consistency", "session")
	const fastPoll = 250 * time.Millisecond
	var asked int
	testkit.Eventually(t, "the master is polled again", func() bool {
		a.set(func() { asked = a.asked })
		return asked > 1 && time.Since(began) > 2*fastPoll
	})
	if took := time.Since(began); asked > 10+int(took/fastPoll) {
		t.Errorf("%d polls in %v", asked, took)
	}
}

// reportNextAsLong does what the node's report does that the next request queued in nq runs for a long time.
func reportNextAsLong(nq *nodeQueue) {
	var s reload.Connection
	nq.conn.link.Save(&s)
	nq.conn.link.NoteLong(protocol.LongRequest{Link: s.Link, Number: nq.fifo.answered + uint64(nq.fifo.len()) + 1})
}

func TestSessionReadShowsNoEpochThatTheProxyDoesNotKnow(t *testing.T) {
	t.Parallel()
	g, c := readingGroup(t)
	g.b.set(func() { g.b.epoch++ })
	c.want("master", "GET", "who")
}
