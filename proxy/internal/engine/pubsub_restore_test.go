package engine

import (
	"errors"
	"io"
	"strconv"
	"strings"
	"testing"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/election/topology"
)

// runOnLoops runs f on each loop in turn, and waits for it.
func runOnLoops(p *Proxy, f func(*loop)) {
	for _, l := range p.allLoops() {
		done := make(chan struct{})
		l.io.Post(func() { f(l); close(done) })
		<-done
	}
}

// shareSubscriptions makes further subscribers share connections, as if others had taken all local ports.
func shareSubscriptions(p *Proxy) { p.links.subscribers.Add(p.settings.Current().PortLimit) }

// eachSubscriberConnection runs a test with own and with shared connections. The test calls prepare once
// its loops have served a client.
func eachSubscriberConnection(t *testing.T, test func(t *testing.T, prepare func(*Proxy))) {
	t.Parallel()
	for name, prepare := range map[string]func(*Proxy){"own": func(*Proxy) {}, "shared": shareSubscriptions} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, prepare)
		})
	}
}

func (c *conn) hears(want string) {
	c.t.Helper()
	if got := c.receive(); got != want {
		c.t.Fatalf("got %q, want %q", got, want)
	}
}

// pipeline sends requests, separated by '|', in one write. It returns one reply for each.
func (c *conn) pipeline(requests string) string {
	c.t.Helper()
	all := strings.Split(requests, "|")
	for _, r := range all {
		c.Send(strings.Fields(r)...)
	}
	for i := range all {
		all[i] = c.receive()
	}
	return strings.Join(all, "|")
}

// masterPair is a proxy whose sentinel alternates between two independent Redis servers.
type masterPair struct {
	group
	epoch uint64
}

func startMasterPair(t *testing.T, flags ...string) *masterPair {
	node := func() *fakeNode {
		return &fakeNode{addr: redistest.Start(t, "--user", "bob", "on", "nopass", "+@all", "-punsubscribe", "~*", "&ok").Addr}
	}
	g := &masterPair{group: group{a: node(), b: node(), s: startSentinel(t)}}
	g.p, g.addr = startProxy(t, append([]string{"--sentinels", g.s.addr, "--group", "g", "--event-loops", "1"}, flags...)...)
	g.swap(t)
	connect(t, g.addr).do("PING")
	return g
}

// swap makes the other server the master, g.a.
func (g *masterPair) swap(t *testing.T) {
	g.a, g.b, g.epoch = g.b, g.a, g.epoch+1
	g.s.say(g.epoch, topology.Stable, g.a)
	g.awaitView(t, "the new master is known", func(now *topology.Topology) bool { return now.Epoch == g.epoch })
}

// sameAsRedis sends the requests to both connections and compares the replies.
func sameAsRedis(c, redis *conn, requests string) {
	c.t.Helper()
	if got, want := c.pipeline(requests), redis.pipeline(requests); got != want {
		c.t.Errorf("%s:\n got %s\nwant %s", requests, got, want)
	}
}

func TestSubscriptionsAreThoseOfRedisAcrossASwitchover(t *testing.T) {
	eachSubscriberConnection(t, func(t *testing.T, prepare func(*Proxy)) {
		g := startMasterPair(t)
		prepare(g.p)
		tracked := rawConnect(t, g.addr) // it has a connection of its own besides its subscription
		tracked.send("HELLO 3\r\nSUBSCRIBE t\r\nCLIENT TRACKING ON\r\nHELLO 2\r\nPING")
		tracked.skipTo("pong")
		for _, requests := range []string{
			"SUBSCRIBE a|SSUBSCRIBE b|PSUBSCRIBE c|UNSUBSCRIBE a|SUNSUBSCRIBE x",
			"SUBSCRIBE a|UNSUBSCRIBE|PING|GET k",
			"AUTH bob p|SUBSCRIBE no|PING|GET k|SUBSCRIBE ok no|SELECT 1",
			"AUTH bob p|SUBSCRIBE ok no|SUBSCRIBE ok",
			"AUTH bob p|SSUBSCRIBE ok no|PING",
			"AUTH bob p|PSUBSCRIBE ok|PUNSUBSCRIBE ok|PING",
			"CLIENT TRACKING ON|SUBSCRIBE a",
			"SUBSCRIBE a|PING x y|RESET",
		} {
			c, redis := connect(t, g.addr), connect(t, g.a.addr)
			sameAsRedis(c, redis, requests)
			g.swap(t)
			sameAsRedis(c, redis, "PING|UNSUBSCRIBE|SUNSUBSCRIBE|PUNSUBSCRIBE|PING|GET k")
		}
	})
}

func TestTrackingIsThatOfRedisAcrossASwitchover(t *testing.T) {
	t.Parallel()
	g := startMasterPair(t)
	for _, requests := range []string{
		"ON BCAST PREFIX a NOLOOP|ON BCAST PREFIX b PREFIX prefix",
		"ON BCAST PREFIX a|ON BCAST NOLOOP",
		"ON BCAST PREFIX a|ON BCAST PREFIX b PREFIX ab",
		"ON BCAST PREFIX a|CLIENT TRACKING OFF|ON BCAST PREFIX b",
		"ON PREFIX a|ON OPTIN|ON OPTOUT",
		"ON OPTIN|CLIENT CACHING YES",
		"ON OPTIN|CLIENT CACHING NO",
		"ON OPTIN|CLIENT CACHING YES|GET k",
		"ON OPTIN|CLIENT CACHING YES|MULTI|GET k|EXEC",
		"ON OPTOUT|CLIENT CACHING NO|CLIENT GETNAME",
		"ON OPTOUT|CLIENT CACHING NO|PING",
		"ON OPTOUT|CLIENT CACHING NO|SELECT 1",
		"ON OPTOUT|CLIENT CACHING NO|MULTI|DISCARD",
	} {
		t.Run(requests, func(t *testing.T) {
			c, redis := connect(t, g.addr), connect(t, g.a.addr)
			c.do("HELLO", "3")
			redis.do("HELLO", "3")
			sameAsRedis(c, redis, strings.ReplaceAll(requests, "ON ", "CLIENT TRACKING ON ")+"|CLIENT TRACKINGINFO")
			g.swap(t)
			sameAsRedis(c, redis, "CLIENT TRACKINGINFO")
		})
	}
}

// A cache is flushed when invalidations stop for long, and again when they resume.
func TestCacheIsFlushedWhileTrackingIsLost(t *testing.T) {
	t.Parallel()
	r := redistest.Start(t)
	_, addr := startProxy(t, "--master", r.Addr, "--hold-timeout", "500ms")
	var c *raw
	testkit.Eventually(t, "tracking is on", func() bool { // the hold is so short that a slow machine may not connect in time
		c = rawConnect(t, addr)
		c.send("HELLO 3")
		c.skipReply()
		c.send("CLIENT TRACKING ON BCAST")
		line, _ := c.r.ReadString('\n')
		return line == "+OK\r\n"
	})
	r.Kill()
	c.expect(">2|$10|invalidate|_|")
	r.Restart(t)
	c.expect(">2|$10|invalidate|_|")
	connect(t, r.Addr).want("OK", "SET", "k", "v")
	c.expect(">2|$10|invalidate|*1|$1|k|")
}

func TestFlushWaitsForRESP3(t *testing.T) {
	t.Parallel()
	g := startMasterPair(t)
	c := rawConnect(t, g.addr)
	c.send("CLIENT TRACKING ON")
	c.expect("+OK|")
	g.swap(t)
	c.send("HELLO 3")
	c.skipTo("*0") // the last field of the reply
	c.expect(">2|$10|invalidate|_|")
}

func TestSubscribingAgainAfterASessionChangeLeavesOneSubscription(t *testing.T) {
	eachSubscriberConnection(t, func(t *testing.T, prepare func(*Proxy)) {
		g := startMasterPair(t)
		prepare(g.p)
		c, node := rawConnect(t, g.addr), connect(t, g.a.addr)
		for _, change := range []string{"HELLO 3", "SELECT 1", "AUTH bob p"} {
			c.send(change)
			c.skipReply()
			c.send("SUBSCRIBE ok")
			c.expect(">3|$9|subscribe|$2|ok|:1|")
			testkit.Eventually(t, "one subscription after "+change, func() bool { return node.do("PUBSUB", "NUMSUB", "ok") == "[ok 1]" })
		}
		c.send("SUBSCRIBE forbidden")
		c.expectPrefix("-NOPERM")
	})
}

func TestUnavailableSubscriptionsLeaveNoState(t *testing.T) {
	eachSubscriberConnection(t, func(t *testing.T, prepare func(*Proxy)) {
		g := startMasterPair(t, "--hold-timeout", "50ms")
		prepare(g.p)
		g.s.say(g.epoch, topology.Failover, g.a)
		g.awaitView(t, "the failover is known", noMaster)
		for _, request := range []string{"SUBSCRIBE c", "PSUBSCRIBE c d", "SSUBSCRIBE c", "CLIENT NO-TOUCH ON"} {
			got := connect(t, g.addr).pipeline(request + "|PING|CLIENT INFO")
			if !strings.HasPrefix(got, "-UNAVAILABLE ") || !strings.Contains(got, "|PONG|") || !strings.Contains(got, " flags=N ") {
				t.Errorf("%s: %s", request, got)
			}
		}
		runOnLoops(g.p, func(l *loop) {
			for c := range l.clients.Values {
				if c.dedicated != nil || c.shared != nil {
					t.Errorf("client %d keeps a connection", c.id)
				}
			}
		})
	})
}

func TestSubscriberIsClosedAtAGap(t *testing.T) {
	eachSubscriberConnection(t, func(t *testing.T, prepare func(*Proxy)) {
		g := startMasterPair(t)
		prepare(g.p)
		node := connect(t, g.a.addr)
		for _, cause := range []string{
			"CLIENT KILL TYPE pubsub", "PUBLISH c " + strings.Repeat("x", 200<<10), "ACL SETUSER ann resetchannels", "ACL DELUSER ann",
		} {
			node.want("OK", "CONFIG", "SET", "client-output-buffer-limit", "pubsub 64kb 0 0")
			node.want("OK", "ACL", "SETUSER", "ann", "on", "nopass", "+@all", "allchannels")
			c := connect(t, g.addr)
			c.want("OK", "AUTH", "ann", "p")
			c.want("[subscribe c 1]", "SUBSCRIBE", "c")
			node.do(strings.Fields(cause)...)
			if v, err := c.Receive(c.ctx); !errors.Is(err, io.EOF) {
				t.Fatalf("after %.30s: %.30s, %v", cause, text(v), err)
			}
		}
	})
}

// A busy proxy may hear of the new master before it has read the last messages of the old one.
func TestLastMessagesOfAReplacedMasterArrive(t *testing.T) {
	eachSubscriberConnection(t, func(t *testing.T, prepare func(*Proxy)) {
		g := startMasterPair(t)
		prepare(g.p)
		c, old := connect(t, g.addr), connect(t, g.a.addr)
		c.want("[subscribe c 1]", "SUBSCRIBE", "c")
		runOnLoops(g.p, func(l *loop) {
			for i := range 3 {
				old.want("1", "PUBLISH", "c", strconv.Itoa(i))
			}
			l.anyShard().setTopology(&topology.Topology{Epoch: 2, Phase: topology.Stable, Master: topology.Node{Addr: g.b.addr}})
		})
		for i := range 3 {
			c.hears("[message c " + strconv.Itoa(i) + "]")
		}
		c.want("[unsubscribe c 0]", "UNSUBSCRIBE")
	})
}

func TestSwitchoverWaitsForTheMessagesOfASlowMaster(t *testing.T) {
	t.Parallel()
	for _, seen := range []topology.Phase{topology.Switching, topology.Failover, topology.Stable} {
		t.Run("the last phase seen is "+string(seen), func(t *testing.T) {
			t.Parallel()
			g := startMasterPair(t, "--hold-timeout", "60s")
			c, old := connect(t, g.addr), connect(t, g.a.addr)
			c.want("[subscribe c 1]", "SUBSCRIBE", "c")
			runOnLoops(g.p, func(l *loop) {
				sh := l.anyShard()
				sh.setTopology(&topology.Topology{Epoch: 1, Phase: seen, Master: sh.topology.Master})
				old.Send("CLIENT", "PAUSE", "300")
				old.Send("PUBLISH", "c", "last")
				old.hears("OK")
				sh.setTopology(&topology.Topology{Epoch: 2, Phase: topology.Stable, Master: topology.Node{Addr: g.b.addr}, Planned: seen != topology.Switching})
			})
			old.hears("1")
			c.hears("[message c last]")
		})
	}
}

func TestSubscriberIsClosedWhenARefusingMasterWithoutCursorsServesAgain(t *testing.T) {
	t.Parallel()
	g := startGroup(t)
	g.a.set(func() { g.a.noCursors = true })
	c := connect(t, g.addr)
	c.want("[subscribe c 1]", "SUBSCRIBE", "c")
	runOnLoops(g.p, func(l *loop) {
		for subscriber := range l.clients.Values {
			if nq := subscriber.dedicated; nq != nil {
				nq.conn.refused("MASTERDOWN", "the lease has lapsed")
			}
		}
	})
	if v, err := c.Receive(c.ctx); !errors.Is(err, io.EOF) {
		t.Errorf("the subscriber got %s, %v", text(v), err)
	}
}
