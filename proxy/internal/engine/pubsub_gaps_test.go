package engine

import (
	"strings"
	"testing"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

// subscriberOf returns a client that has sent one command of the SUBSCRIBE family.
func subscriberOf(t *testing.T, addr, request string) *conn {
	t.Helper()
	c, words := connect(t, addr), strings.Fields(request)
	c.want("0", "DEL", "b") // waits for the layout; a subscription that precedes it may have to move
	c.want("["+strings.ToLower(words[0])+" "+words[1]+" 1]", words...)
	return c
}

// wantEnd checks that the proxy closes the connection, and sends nothing before that.
func (c *conn) wantEnd() {
	c.t.Helper()
	if v, err := c.Receive(c.ctx); err == nil || c.ctx.Err() != nil {
		c.t.Fatalf("got %q, %v, want a closed connection", text(v), err)
	}
}

func TestSubscriberGapsCloseInACluster(t *testing.T) {
	t.Parallel()
	servers := clustertest.Start(t, 2, 0)
	flags := []string{"--cluster", servers.Seeds(), "--drain-timeout", "60s"}
	p, addr := startProxy(t, flags...)
	const channel, pattern, events, shardA, shardB = "SUBSCRIBE news", "PSUBSCRIBE *", "SUBSCRIBE __keyevent@0__:set", "SSUBSCRIBE a", "SSUBSCRIBE b"
	const lastSlot = 16383
	first, home := servers.Nodes[0], servers.Nodes[1] // b is at the first
	subscribers := map[string]*conn{}
	step := func(name string, event func(), closed ...string) {
		t.Log(name)
		for _, request := range []string{channel, pattern, events, shardA, shardB} {
			if subscribers[request] == nil {
				subscribers[request] = subscriberOf(t, addr, request)
			}
		}
		event()
		for _, request := range closed {
			subscribers[request].wantEnd()
			delete(subscribers, request)
		}
		for _, c := range subscribers {
			c.want("[pong ]", "PING")
		}
	}
	step("a reload", func() { p = replace(t, p, addr, flags...) })
	step("a slot moves", func() { servers.MoveSlots(servers.Slot("a"), servers.Slot("a"), first) }, shardA)
	step("the home shard changes", func() { servers.MoveSlots(lastSlot, lastSlot, first) }, channel, pattern, events)
	step("another shard fails", home.Kill, pattern, events)
}

func TestSubscriberGapsCloseAtANewShard(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	servers := clustertest.Start(t, 2, 0)
	_, addr := startProxy(t, "--cluster", servers.Seeds())
	events, news := subscriberOf(t, addr, "PSUBSCRIBE __keyspace@0__:*"), subscriberOf(t, addr, "SUBSCRIBE news")
	servers.MoveSlots(0, 0, servers.AddMaster())
	events.wantEnd()
	news.want("[pong ]", "PING")
}

func TestSubscriberGapsCloseAtAFixedMaster(t *testing.T) {
	t.Parallel()
	first, second := redistest.Start(t), redistest.Start(t)
	p, addr := startProxy(t, "--master", first.Addr)
	subscriber, other := subscriberOf(t, addr, "SUBSCRIBE news"), connect(t, addr)
	p = replace(t, p, addr, "--master", first.Addr)
	other.want("1", "PUBLISH", "news", "x")
	subscriber.wantFrames("[message news x]")
	replace(t, p, addr, "--master", second.Addr)
	subscriber.wantEnd()
	other.want("PONG", "PING")
}
