package engine

import (
	"fmt"
	"strings"
	"testing"

	dial "holdfast/backend/client"
	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
)

// wantFrames checks the next frames that a subscriber receives.
func (c *conn) wantFrames(frames ...string) {
	c.t.Helper()
	for _, want := range frames {
		if got := c.receive(); got != want {
			c.t.Fatalf("got %q, want %q", got, want)
		}
	}
}

// awaitReplyOf repeats a command at a node until it gets the given reply.
func awaitReplyOf(t *testing.T, n *clustertest.Node, want string, args ...string) {
	t.Helper()
	testkit.Eventually(t, fmt.Sprint(args, " at ", n.Addr, " returns ", want), func() bool { return text(n.Do(args...)) == want })
}

func TestClusterPubSubLooksLikeOneServer(t *testing.T) {
	t.Parallel()
	servers := clustertest.Start(t, 3, 0, "--notify-keyspace-events", "E$")
	p, addr := startProxy(t, "--cluster", servers.Seeds(), "--connect-timeout", "60s")
	keys := []string{"b", "c", "a"} // one for each master
	run := func(name string, test func(t *testing.T, sub, app *conn)) {
		t.Run(name, func(t *testing.T) { test(t, connect(t, addr), connect(t, addr)) })
		testkit.Eventually(t, "the listeners are gone after "+name, func() bool {
			return p.sumLoops(func(l *loop) int { return l.hubs.Len() + int(l.engine.links.subscribers.Load()) }) == 0
		})
		for _, n := range servers.Nodes {
			awaitReplyOf(t, n, "", "CLIENT", "LIST", "TYPE", "pubsub")
		}
	}
	run("channels", func(t *testing.T, sub, app *conn) {
		sub.want("[unsubscribe nil 0]", "UNSUBSCRIBE")
		sub.Send("SUBSCRIBE", "a", "b", "a")
		sub.Send("PING")
		sub.wantFrames("[subscribe a 1]", "[subscribe b 2]", "[subscribe a 2]", "[pong ]")
		connect(t, addr).want("[subscribe a 1]", "SUBSCRIBE", "a")
		app.want("[a 2 b 1]", "PUBSUB", "NUMSUB", "a", "b")
		app.want("2", "PUBLISH", "a", "x")
		sub.wantFrames("[message a x]")
		sub.want("[unsubscribe a 1]", "UNSUBSCRIBE", "a")
		app.want("1", "PUBLISH", "a", "y")
		sub.want("RESET", "RESET")
	})
	run("shard channels", func(t *testing.T, sub, app *conn) {
		sub.Send("SSUBSCRIBE", "a", "b", "{b}2", "c")
		sub.wantFrames("[ssubscribe a 1]", "[ssubscribe b 2]", "[ssubscribe {b}2 3]", "[ssubscribe c 4]")
		app.want("[a b c {b}2]", "PUBSUB", "SHARDCHANNELS")
		app.want("[a 1 b 1 d 0]", "PUBSUB", "SHARDNUMSUB", "a", "b", "d")
		for i, name := range keys {
			app.want("1", "SPUBLISH", name, "x")
			sub.wantFrames("[smessage " + name + " x]")
			sub.want(fmt.Sprintf("[sunsubscribe %s %d]", name, 3-i), "SUNSUBSCRIBE", name)
			app.want("0", "SPUBLISH", name, "y")
		}
	})
	run("events", func(t *testing.T, sub, app *conn) {
		sub.want("[psubscribe * 1]", "PSUBSCRIBE", "*")
		sub.want("[subscribe __keyevent@0__:set 2]", "SUBSCRIBE", "__keyevent@0__:set")
		for i, key := range keys {
			direct := connect(t, servers.Nodes[i].Addr)
			direct.want("[subscribe "+key+" 1]", "SUBSCRIBE", key)
			app.do("PUBLISH", key, "once")
			direct.wantFrames("[message " + key + " once]") // so a copy from this master would precede its event
			sub.wantFrames("[pmessage * " + key + " once]")
			app.want("OK", "SET", key, "1")
			sub.wantFrames("[message __keyevent@0__:set "+key+"]", "[pmessage * __keyevent@0__:set "+key+"]")
		}
	})
	run("a published event arrives once", func(t *testing.T, sub, app *conn) {
		const events = "__keyevent@0__:set"
		sub.want("[subscribe "+events+" 1]", "SUBSCRIBE", events)
		app.want("1", "PUBLISH", events, "b")
		sub.wantFrames("[message " + events + " b]")
		for _, key := range keys {
			app.want("OK", "SET", key, "1")
			sub.wantFrames("[message " + events + " " + key + "]")
		}
	})
	run("RESP3 and MULTI", func(t *testing.T, _, app *conn) {
		var pushed string
		raw, err := dial.Dial(app.ctx, addr, dial.Options{OnPush: func(v resp.Value) { pushed = text(v) }})
		if err != nil {
			t.Fatal(err)
		}
		defer raw.Close()
		sub := &conn{raw, t, app.ctx}
		sub.do("HELLO", "3")
		sub.do("MULTI")
		sub.want("QUEUED", "SUBSCRIBE", "m")
		sub.want("[[subscribe m 1]]", "EXEC")
		for _, key := range keys {
			sub.want("OK", "SET", key, "1")
		}
		app.want("1", "PUBLISH", "m", "x")
		testkit.Eventually(t, "the message arrives", func() bool { return sub.do("PING") == "PONG" && pushed == "[message m x]" })
	})
	run("refusals", func(t *testing.T, sub, _ *conn) {
		servers.Each("ACL", "SETUSER", "u", "on", ">pw", "+@all", "-monitor", "-punsubscribe", "resetchannels", "&a")
		sub.want("OK", "AUTH", "u", "pw")
		for request, want := range map[string]string{
			"SUBSCRIBE a b": "-NOPERM", "PSUBSCRIBE *": "-NOPERM", "SSUBSCRIBE b": "-NOPERM", "PUNSUBSCRIBE": "-NOPERM", "MONITOR": "-NOPERM",
			"CLIENT NO-TOUCH on": "-ERR CLIENT NO-TOUCH is not", "CLIENT TRACKING off": "OK",
		} {
			if got := sub.do(strings.Fields(request)...); !strings.HasPrefix(got, want) {
				t.Errorf("%s: got %q, want %q", request, got, want)
			}
		}
		sub.want("[subscribe a 1]", "SUBSCRIBE", "a")
	})
	run("a gap closes the subscriber", func(t *testing.T, sub, _ *conn) {
		sub.want("[psubscribe * 1]", "PSUBSCRIBE", "*")
		servers.Nodes[1].Do("CLIENT", "KILL", "TYPE", "pubsub")
		if v, err := sub.Receive(sub.ctx); err == nil || sub.ctx.Err() != nil {
			t.Errorf("got %q, %v, want a closed connection", text(v), err)
		}
	})
	run("monitor", func(t *testing.T, sub, app *conn) {
		sub.want("OK", "MONITOR")
		for _, key := range keys {
			app.do("STRLEN", key)
			sub.skipTo(`"STRLEN" "` + key + `"`)
		}
	})
}

// skipTo reads until a frame contains the given text.
func (c *conn) skipTo(part string) {
	c.t.Helper()
	for !strings.Contains(c.receive(), part) {
	}
}

func TestClusterSubscriptionsFollowTheLayout(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	servers := clustertest.Start(t, 2, 1, "--notify-keyspace-events", "E$")
	_, addr := startProxy(t, "--cluster", servers.Seeds(), "--subscriber-gaps", "allow")
	const events, lastSlot = "__keyevent@0__:set", 16383
	sub, monitor, app := connect(t, addr), connect(t, addr), connect(t, addr)
	sub.want("[subscribe news 1]", "SUBSCRIBE", "news")
	sub.want("[subscribe "+events+" 2]", "SUBSCRIBE", events)
	sub.want("[ssubscribe a 1]", "SSUBSCRIBE", "a")
	monitor.want("OK", "MONITOR")
	slot := servers.Slot("a")
	check := func(step string) {
		t.Helper()
		owner := servers.Owner(slot)
		awaitReplyOf(t, servers.Owner(lastSlot), "[news 1]", "PUBSUB", "NUMSUB", "news")
		awaitReplyOf(t, owner, "[a 1]", "PUBSUB", "SHARDNUMSUB", "a")
		awaitReplyOf(t, owner, "["+events+" 1]", "PUBSUB", "NUMSUB", events)
		testkit.Eventually(t, "the owner is monitored", func() bool { return strings.Contains(owner.Do("CLIENT", "LIST").Text, "flags=O") })
		testkit.Eventually(t, "the publisher's loop has the layout", func() bool { return app.do("PUBSUB", "NUMSUB", "news") == "[news 1]" })
		app.want("1", "PUBLISH", "news", step)
		sub.wantFrames("[message news " + step + "]")
		app.want("1", "SPUBLISH", "a", step)
		sub.wantFrames("[smessage a " + step + "]")
		app.want("OK", "SET", "a", step)
		sub.wantFrames("[message " + events + " a]")
		monitor.skipTo(`"SET" "a" "` + step + `"`)
	}
	check("start")

	first, second, spare := servers.Nodes[0], servers.Nodes[3], servers.Nodes[2]
	servers.Failover(second)
	check("failover")

	added := servers.AddMaster()
	servers.MoveSlots(slot, slot, added)
	servers.MoveSlots(lastSlot, lastSlot, added)
	awaitReplyOf(t, second, "[news 0]", "PUBSUB", "NUMSUB", "news")
	check("added")

	servers.MoveSlots(slot, slot, first)
	servers.MoveSlots(lastSlot, lastSlot, first)
	servers.Remove(added)
	check("removed")

	first.Freeze()
	servers.Promote(spare)
	check("frozen")
}

func TestClusterSubscribersSurviveReloads(t *testing.T) {
	t.Parallel()
	servers := clustertest.Start(t, 2, 0, "--notify-keyspace-events", "E$")
	single := redistest.Start(t, "--notify-keyspace-events", "E$")
	p, addr := startProxy(t, "--master", single.Addr, "--drain-timeout", "60s")
	const events = "__keyevent@0__:set"
	sub, monitor, tracked, app := connect(t, addr), connect(t, addr), connect(t, addr), connect(t, addr)
	sub.want("[subscribe "+events+" 1]", "SUBSCRIBE", events)
	sub.want("[ssubscribe b 1]", "SSUBSCRIBE", "b")
	monitor.want("OK", "MONITOR")
	tracked.do("HELLO", "3")
	tracked.want("OK", "CLIENT", "TRACKING", "ON", "REDIRECT", app.do("CLIENT", "ID"))
	check := func(step, owner string) {
		t.Helper()
		node := connect(t, owner)
		testkit.Eventually(t, "the listeners have arrived", func() bool {
			return node.do("PUBSUB", "NUMSUB", events) == "["+events+" 1]" && node.do("PUBSUB", "SHARDNUMSUB", "b") == "[b 1]"
		})
		app.want("1", "SPUBLISH", "b", step)
		app.want("OK", "SET", "b", step)
		sub.wantFrames("[smessage b "+step+"]", "[message "+events+" b]")
		testkit.Eventually(t, "the node is monitored", func() bool { return strings.Count(node.do("CLIENT", "LIST"), "flags=O") == 1 })
		node.do("ECHO", "after "+step)
		monitor.skipTo("after " + step)
	}
	subscriberID := func() string { return strings.Fields(servers.Nodes[0].Do("CLIENT", "LIST", "TYPE", "pubsub").Text)[0] }

	p = replace(t, p, addr, "--cluster", servers.Seeds(), "--drain-timeout", "60s", "--subscriber-gaps", "allow")
	check("moving in", servers.Nodes[0].Addr)
	if v, err := tracked.Receive(tracked.ctx); err == nil || tracked.ctx.Err() != nil {
		t.Errorf("the tracking client got %q, %v, want a closed connection", text(v), err)
	}
	before := subscriberID()
	p = replace(t, p, addr, "--cluster", servers.Seeds(), "--drain-timeout", "60s", "--subscriber-gaps", "allow")
	check("staying", servers.Nodes[0].Addr)
	if after := subscriberID(); after != before {
		t.Errorf("the subscriber's connection changed from %s to %s, so messages could be lost", before, after)
	}
	replace(t, p, addr, "--master", single.Addr, "--subscriber-gaps", "allow")
	check("moving out", single.Addr)
}

func TestClusterPublishOutlivesItsShard(t *testing.T) {
	t.Parallel()
	servers := clustertest.Start(t, 2, 0)
	p, addr := startProxy(t, "--cluster", servers.Seeds(), "--hold-timeout", "1m")
	app, remaining, home := connect(t, addr), servers.Nodes[0], servers.Nodes[1]
	app.want("OK", "SET", "b", "1")
	id := home.Do("CLUSTER", "MYID").Text
	home.Kill()
	testkit.Eventually(t, "the loop has lost the master", func() bool { return strings.Contains(app.do("INFO"), "missing_shards") })
	app.Send("PUBLISH", "news", strings.Repeat("x", 300_000))
	if err := app.Flush(app.ctx); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "PUBLISH is held", func() bool { return p.hold.bytes.Load() > 300_000 })
	remaining.Do("CLUSTER", "FORGET", id)
	app.wantFrames("0")
}
