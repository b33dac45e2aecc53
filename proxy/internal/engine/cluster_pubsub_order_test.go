package engine

import (
	"io"
	"strings"
	"testing"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
)

// A server sends message before pmessage, whichever user has made each subscription.
func TestClusterSubscriptionsFollowTheUser(t *testing.T) {
	t.Parallel()
	servers := clustertest.Start(t, 2, 0)
	servers.Each("ACL", "SETUSER", "ann", "on", ">pw", "+@all", "&c", "&c*")
	flags := []string{"--cluster", servers.Seeds(), "--drain-timeout", "60s"}
	p, addr := startProxy(t, flags...)
	app, home := connect(t, addr), servers.Nodes[1]
	subscriber := func(steps string) *raw {
		c := rawConnect(t, addr)
		c.send("HELLO 3")
		for step := range strings.SplitSeq(steps, "|") {
			if c.skipReply(); step == "reload" {
				p = replace(t, p, addr, flags...)
			} else {
				c.send(step)
			}
		}
		c.skipReply()
		return c
	}
	for _, steps := range []string{
		"SUBSCRIBE c|AUTH ann pw|PSUBSCRIBE c*",
		"PSUBSCRIBE c*|AUTH ann pw|SUBSCRIBE c",
		"SUBSCRIBE c|HELLO 3 AUTH ann pw|PSUBSCRIBE c*",
		"AUTH ann pw|SUBSCRIBE c|AUTH default x|PSUBSCRIBE c*|AUTH ann pw",
		"SUBSCRIBE c|UNSUBSCRIBE|AUTH ann pw|SUBSCRIBE c|AUTH default x|PSUBSCRIBE c*|AUTH ann pw",
		"SUBSCRIBE c|MULTI\r\nAUTH ann pw\r\nPSUBSCRIBE c*\r\nEXEC",
		"SUBSCRIBE c|reload|AUTH ann pw|PSUBSCRIBE c*",
		"SUBSCRIBE c|AUTH ann pw|reload|PSUBSCRIBE c*",
	} {
		c := subscriber(steps)
		testkit.Eventually(t, "one connection has both subscriptions after "+steps, func() bool {
			list := home.Do("CLIENT", "LIST", "TYPE", "pubsub").Text
			return strings.Count(list, "\n") == 1 && strings.Contains(list, " sub=1 psub=1 ") && strings.Contains(list, " user=ann ")
		})
		app.want("2", "PUBLISH", "c", "x")
		c.expect(">3|$7|message|$1|c|$1|x|>4|$8|pmessage|$2|c*|$1|c|$1|x|")
		c.send("SUBSCRIBE forbidden")
		c.expectPrefix("-NOPERM")
		c.Close()
	}

	// A subscription must not go on with the permissions of the previous user.
	servers.Nodes[0].Do("ACL", "DELUSER", "ann")
	c := subscriber("SSUBSCRIBE b")
	c.send("AUTH ann pw")
	if _, err := io.Copy(io.Discard, c.r); err != nil {
		t.Errorf("a master has refused the new user, and the subscriber is not closed: %v", err)
	}
}

// A pattern that may match keyspace events is subscribed at the next home shard before the channels are.
func TestClusterPatternMessageWaitsForThePreviousHome(t *testing.T) {
	t.Parallel()
	p, addr := startProxy(t, "--cluster", clustertest.Start(t, 2, 0).Seeds(), "--event-loops", "1", "--subscriber-gaps", "allow")
	c := connect(t, addr)
	c.want("nil", "GET", "a") // waits for the layout
	c.want("[subscribe c 1]", "SUBSCRIBE", "c")
	c.want("[psubscribe * 2]", "PSUBSCRIBE", "*")
	runOnLoops(p, func(l *loop) {
		for h := range l.hubs.Values {
			previous, next := h.feed(h.home), h.feed(l.cluster.active[0])
			l.cluster.home = next.nq.shard
			h.moveHome(l.delayPublishers(patience))
			next.takeMessage(resp.AppendCommand(nil, "pmessage", "*", "c", "during"))
			previous.takeMessage(resp.AppendCommand(nil, "message", "c", "during"))
			previous.takeMessage(resp.AppendCommand(nil, "pmessage", "*", "c", "during"))
		}
	})
	connect(t, addr).want("2", "PUBLISH", "c", "after")
	c.wantFrames("[message c during]", "[pmessage * c during]", "[message c after]", "[pmessage * c after]")
}
