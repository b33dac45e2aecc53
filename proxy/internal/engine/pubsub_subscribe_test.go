package engine

import (
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/election/topology"
	"holdfast/proxy/internal/subscriber"
)

// hold-timeout limits the wait for a master, not the time that a master takes.
func TestSubscriptionWaitsForASlowMaster(t *testing.T) {
	eachSubscriberConnection(t, func(t *testing.T, prepare func(*Proxy)) {
		g := startMasterPair(t, "--hold-timeout", "100ms")
		prepare(g.p)
		c := connect(t, g.addr)
		testkit.Eventually(t, "the connection opens in time", func() bool { return c.do("SUBSCRIBE", "a") == "[subscribe a 1]" })
		connect(t, g.a.addr).want("OK", "CLIENT", "PAUSE", "300")
		c.want("[subscribe b 2]", "SUBSCRIBE", "b")
	})
}

func TestSubscriberWithAnOldPasswordIsClosed(t *testing.T) {
	eachSubscriberConnection(t, func(t *testing.T, prepare func(*Proxy)) {
		g := startMasterPair(t)
		prepare(g.p)
		c := connect(t, g.addr)
		c.want("OK", "AUTH", "bob", "old")
		connect(t, g.a.addr).want("OK", "ACL", "SETUSER", "bob", ">new")
		if got := c.do("SUBSCRIBE", "ok"); !strings.HasPrefix(got, "-WRONGPASS ") {
			t.Errorf("got %s", got)
		}
		if v, err := c.Receive(c.ctx); !errors.Is(err, io.EOF) {
			t.Errorf("the client got %s, %v", text(v), err)
		}
	})
}

// A subscription that the replaced master has not confirmed reaches the next one before the waiting messages.
func TestUnconfirmedSubscriptionMovesBeforeMessages(t *testing.T) {
	eachSubscriberConnection(t, func(t *testing.T, prepare func(*Proxy)) {
		g := startMasterPair(t, "--hold-timeout", "60s")
		prepare(g.p)
		c, publisher := connect(t, g.addr), connect(t, g.addr)
		c.want("[subscribe a 1]", "SUBSCRIBE", "a")
		connect(t, g.a.addr).want("OK", "CLIENT", "PAUSE", "60000")
		c.Send("SUBSCRIBE", "b")
		if err := c.Flush(c.ctx); err != nil {
			t.Fatal(err)
		}
		testkit.Eventually(t, "SUBSCRIBE is in flight", func() (sent bool) {
			runOnLoops(g.p, func(l *loop) {
				for pool := range l.pools {
					sent = sent || pool.broadcast != nil && pool.broadcast.nq.fifo.inFlight() > 0 ||
						len(pool.dedicated) > 0 && pool.dedicated[0].fifo.inFlight() > 0
				}
			})
			return sent
		})
		g.s.say(g.epoch+1, topology.Stable, g.b)
		g.awaitView(t, "the new master is known", func(now *topology.Topology) bool { return now.Epoch > g.epoch })
		publisher.want("1", "PUBLISH", "b", "x")
		c.wantFrames("[subscribe b 2]", "[message b x]")
	})
}

func TestReloadMovesASharedSubscriberThatPipelines(t *testing.T) {
	t.Parallel()
	flags := []string{"--master", redistest.Start(t).Addr, "--event-loops", "1"}
	p, addr := startProxy(t, flags...)
	quiet, busy := connect(t, addr), connect(t, addr)
	quiet.want("PONG", "PING")
	shareSubscriptions(p)
	quiet.want("[subscribe a 1]", "SUBSCRIBE", "a")
	busy.want("[subscribe b 1]", "SUBSCRIBE", "b")
	var stop atomic.Bool
	failure := make(chan error)
	go func() {
		var err error
		for waiting := 0; err == nil && !stop.Load(); waiting-- {
			for ; waiting < 2000; waiting++ {
				busy.Send("SUBSCRIBE", "b")
			}
			if err = busy.Flush(busy.ctx); err == nil {
				_, err = busy.Receive(busy.ctx)
			}
		}
		failure <- err
	}()
	replace(t, p, addr, flags...)
	stop.Store(true)
	if err := <-failure; err != nil {
		t.Error(err)
	}
	connect(t, addr).want("1", "PUBLISH", "a", "x")
	quiet.hears("[message a x]")
}

func TestUnsubscribingNeedsNoOtherPermission(t *testing.T) {
	eachSubscriberConnection(t, func(t *testing.T, prepare func(*Proxy)) {
		g := startMasterPair(t)
		prepare(g.p)
		c, master := connect(t, g.addr), connect(t, g.a.addr)
		master.want("OK", "ACL", "SETUSER", "bob", "-ping")
		c.want("OK", "AUTH", "bob", "p")
		c.pipeline("SUBSCRIBE ok|SSUBSCRIBE ok|SUNSUBSCRIBE|UNSUBSCRIBE")
		if log := master.do("ACL", "LOG"); strings.Contains(log, "object ping") {
			t.Errorf("ACL LOG has %s", log)
		}
	})
}

func TestSharedSubscriberReturnsAfterAChangeOfItsPassword(t *testing.T) {
	t.Parallel()
	g := startMasterPair(t)
	shareSubscriptions(g.p)
	awaitNoHub := func() {
		testkit.Eventually(t, "the hub is gone", func() bool { return g.p.sumLoops(func(l *loop) int { return l.hubs.Len() }) == 0 })
	}
	c, master := connect(t, g.addr), connect(t, g.a.addr)
	c.pipeline("AUTH bob old|SUBSCRIBE ok|UNSUBSCRIBE")
	awaitNoHub()
	master.want("OK", "ACL", "SETUSER", "bob", ">new")
	c.want("[psubscribe ok 1]", "PSUBSCRIBE", "ok")
	master.want("1", "PUBLISH", "ok", "x")
	c.hears("[pmessage ok ok x]")
	c.want("RESET", "RESET") // bob may not run PUNSUBSCRIBE
	testkit.Eventually(t, "the pattern has ended", func() bool { return master.do("PUBSUB", "NUMPAT") == "0" })
}

// A hub that moves to another shard still delivers what the previous one has sent, whatever its size.
func TestLargeMessageHasTheRecipientsOfASmallOne(t *testing.T) {
	h, c := &hub{}, &client{}
	h.want(subscriber.Channels.Named("a")).clients.Add(c)
	nq := &nodeQueue{broadcast: &broadcast{hub: h}}
	if got, _, _ := nq.recipientsOf([]byte("*3\r\n$7\r\nmessage\r\n$1\r\na\r\n$999999\r\n")); len(got) != 1 {
		t.Errorf("got %d recipients", len(got))
	}
}
