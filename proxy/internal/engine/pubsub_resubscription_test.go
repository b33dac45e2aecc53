package engine

import (
	"errors"
	"io"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/election/topology"
)

// switchover has requests wait for the next master, which several subscribers have to follow, and
// returns the replies. inTime says that all came before anybody lost patience with the subscribers.
func switchover(t *testing.T, subscribers int, channel string, requests ...[]string) (replies []string, inTime bool) {
	t.Helper()
	g := startGroup(t, "--event-loops", "2")
	for range subscribers {
		connect(t, g.addr).want("[subscribe "+channel+" 1]", "SUBSCRIBE", channel)
	}
	clients := make([]*conn, len(requests))
	for i := range clients {
		clients[i] = connect(t, g.addr)
		clients[i].want("OK", "SET", "k", "v")
	}
	g.s.say(1, topology.Switching, g.a, g.b)
	g.awaitView(t, "switchover known", noMaster)
	for i, c := range clients {
		c.Send(requests[i]...)
		if err := c.Flush(c.ctx); err != nil {
			t.Fatal(err)
		}
	}
	testkit.Eventually(t, "held", func() bool { return g.p.hold.commands.Load() == int64(len(requests)) })
	begin := time.Now()
	g.promote()
	for _, c := range clients {
		replies = append(replies, c.receive())
	}
	return replies, time.Since(begin) < minResubscriptionWait
}

// A message that waited for the new master reaches all who were subscribed at the old one.
func TestSubscribersMoveBeforeMessages(t *testing.T) {
	publish := []string{"PUBLISH", "c", "hello"}
	testkit.Eventually(t, "a switchover in time", func() bool {
		replies, inTime := switchover(t, 8, "c", publish, publish, publish, publish)
		for _, got := range replies {
			if inTime && got != "8" {
				t.Errorf("a message reached %s of 8 subscribers", got)
			}
		}
		return inTime
	})
}

// A plain master that restarts has lost the subscriptions, although the topology has not changed.
func TestSubscribersReturnToARestartedMasterBeforeMessages(t *testing.T) {
	eachSubscriberConnection(t, func(t *testing.T, prepare func(*Proxy)) {
		for name, test := range map[string]struct {
			flags         []string
			relayed       bool // a relay accepts the proxy's connections while the master is down
			usedBefore    bool // the publisher's event loop has been connected to the previous process
			channel, sent string
			heard         string
		}{
			"PUBLISH":           {nil, false, true, "c", "PUBLISH c m", "m"},
			"without INFO":      {[]string{"--rename-command", "INFO", ""}, false, true, "c", "PUBLISH c m", "m"},
			"from an idle loop": {nil, false, false, "c", "PUBLISH c m", "m"},
			"behind a relay":    {nil, true, false, "c", "PUBLISH c m", "m"},
			"keyspace event":    {[]string{"--notify-keyspace-events", "E$"}, false, true, "__keyevent@0__:set", "SET k v", "k"},
		} {
			t.Run(name, func(t *testing.T) {
				r := redistest.Start(t, test.flags...)
				master := r.Addr
				if test.relayed {
					master = delayLastByte(t, r.Addr, "no such reply", 0)
				}
				p, addr := startProxy(t, "--master", master, "--event-loops", "2", "--subscriber-gaps", "allow")
				subscriber, publisher := connect(t, addr), connect(t, addr) // one at each loop
				subscriber.want("PONG", "PING")
				prepare(p)
				subscriber.want("[subscribe "+test.channel+" 1]", "SUBSCRIBE", test.channel)
				if test.usedBefore {
					publisher.want("0", "PUBLISH", "other", "m")
				}
				r.Kill()
				testkit.Eventually(t, "the subscriber waits for its next attempt", func() bool {
					return p.source.LastError(master) != "" && p.sumLoops(prolongBackoff) == 1
				})
				r.Restart(t)
				publisher.pipeline(test.sent)
				subscriber.hears("[message " + test.channel + " " + test.heard + "]")
			})
		}
	})
}

// A master that is loading its data refuses the PING that ends the restoring of subscriptions.
func TestSubscribersOutlastTheLoadingOfAMaster(t *testing.T) {
	eachSubscriberConnection(t, func(t *testing.T, prepare func(*Proxy)) {
		r := redistest.Start(t, strings.Fields("--enable-debug-command yes --key-load-delay 1000 --loading-process-events-interval-bytes 1024")...)
		connect(t, r.Addr).wantPipeline("", "DEBUG POPULATE 700 => OK", "SAVE => OK")
		p, addr := startProxy(t, "--master", r.Addr, "--event-loops", "1", "--subscriber-gaps", "allow")
		subscriber := connect(t, addr)
		subscriber.want("PONG", "PING")
		prepare(p)
		subscriber.want("[subscribe c 1]", "SUBSCRIBE", "c")
		r.Restart(t)
		connect(t, addr).want("1", "PUBLISH", "c", "m")
		subscriber.hears("[message c m]")
	})
}

// prolongBackoff keeps the loop's subscribers that wait for their next connection attempt waiting, and counts them.
func prolongBackoff(l *loop) (n int) {
	prolong := func(nq *nodeQueue) {
		if nq.attempts.state == pausing && nq.hasSubscribers() {
			nq.attempts.pause()
			n++
		}
	}
	for s := range l.pools {
		if s.broadcast != nil {
			prolong(s.broadcast.nq)
		}
		for _, nq := range s.dedicated {
			prolong(nq)
		}
	}
	return n
}

// A subscriber that is slow to come back holds up nobody for long. It stays connected, because it can resume.
func TestMissingSubscriberIsLeftBehind(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	g := startGroup(t, "--hold-timeout", "2s")
	subscriber := connect(t, g.addr)
	subscriber.want("[subscribe c 1]", "SUBSCRIBE", "c")
	c := connect(t, g.addr)
	c.want("1", "PUBLISH", "c", "one")
	g.b.set(func() { g.b.ignores = "PING" })
	g.promote()
	g.awaitView(t, "b is master", epochTwo)
	if got := c.do("PUBLISH", "c", "two"); got != "0" && got != "1" {
		t.Errorf("PUBLISH is answered %q", got)
	}
	c.want("OK", "SET", "k", "v")
	g.b.set(func() { g.b.ignores = "" })
	g.b.cut()
	subscriber.want("[subscribe d 1]", "SUBSCRIBE", "d") // the fake node does not count
}

func TestWhatWaitsForSubscribers(t *testing.T) {
	write := func(name string) *entry { return &entry{kind: kindWrite, cmd: command.Lookup([]byte(name))} }
	for _, c := range []struct {
		uncounted, missing int32
		events             bool
		e                  *entry
		waits              bool
	}{
		{e: write("publish")},
		{missing: 1, e: write("publish"), waits: true},
		{missing: 1, e: write("evalsha"), waits: true},
		{missing: 1, e: write("exec"), waits: true},
		{missing: 1, e: write("nobody-knows"), waits: true},
		{missing: 1, e: write("set")},
		{missing: 1, events: true, e: write("set"), waits: true},
		{missing: 1, events: true, e: &entry{kind: kindBlocking, cmd: command.Lookup([]byte("blpop"))}, waits: true},
		{missing: 1, events: true, e: &entry{kind: kindRead, cmd: command.Lookup([]byte("get"))}},
		{missing: 1, events: true, e: &entry{kind: kindOwn}},
		{uncounted: 1, e: write("set"), waits: true},
	} {
		r := &resubscription{}
		r.uncounted.Store(c.uncounted)
		r.missing.Store(c.missing)
		r.events.Store(c.events)
		if got := r.holdsBack(c.e); got != c.waits {
			t.Errorf("%+v: waits %t", c, got)
		}
	}
}

// A switchover does not hide that a master without cursors had dropped a subscriber, as it does at an output limit.
func TestSubscriberDroppedBeforeASwitchoverIsClosed(t *testing.T) {
	t.Parallel()
	g := startGroup(t, "--event-loops", "1")
	g.a.set(func() { g.a.noCursors = true })
	subscriber := connect(t, g.addr)
	subscriber.want("[subscribe c 1]", "SUBSCRIBE", "c")
	g.s.say(1, topology.Switching, g.a, g.b)
	g.awaitView(t, "switchover known", noMaster)
	g.a.set(func() { g.a.role = "replica" })
	g.a.cut()
	testkit.Eventually(t, "the proxy has noticed the loss", func() bool {
		l, connected := g.p.allLoops()[0], make(chan bool, 1)
		l.io.Post(func() {
			open := false
			for c := range l.clients.Values {
				open = open || c.dedicated != nil && !c.dedicated.restorer.Missing()
			}
			connected <- open
		})
		return !<-connected
	})
	g.promote()
	if v, err := subscriber.Receive(subscriber.ctx); !errors.Is(err, io.EOF) {
		t.Errorf("the subscriber got %s, %v", text(v), err)
	}
}

// A message reaches a client that has subscribed on another connection before, and has not waited for the
// confirmation.
func TestMessageDoesNotOvertakeASubscription(t *testing.T) {
	g := startGroup(t)
	publisher := connect(t, g.addr)
	publisher.want("0", "PUBLISH", "c", "none")
	subscribed := 0
	testkit.Eventually(t, "a subscription in time", func() bool {
		subscriber := connect(t, g.addr)
		subscriber.Send("SUBSCRIBE", "c")
		begin := time.Now()
		if err := subscriber.Flush(subscriber.ctx); err != nil {
			t.Fatal(err)
		}
		subscribed++
		audience := func() (n int) { g.a.set(func() { n = g.a.audience }); return n }
		testkit.Eventually(t, "the proxy has read it", func() bool {
			return g.p.newSubscribers.Load() > 0 || audience() == subscribed
		})
		got := publisher.do("PUBLISH", "c", "hello")
		inTime := time.Since(begin) < newSubscriberLimit
		if inTime && got != strconv.Itoa(subscribed) {
			t.Errorf("the message reached %s of %d", got, subscribed)
		}
		subscriber.receive()
		return inTime
	})
	if n := g.p.newSubscribers.Load(); n != 0 {
		t.Errorf("%d subscribers are still awaited", n)
	}
}
