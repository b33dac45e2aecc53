package engine

import (
	"slices"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/election/topology"
)

// Without a master the proxy cannot confirm that a new client needs no password. Its transaction is atomic anyway.
func TestMalformedCommandAbortsTransactionWithoutMaster(t *testing.T) {
	t.Parallel()
	g := startGroup(t, "--event-loops", "1", "--hold-timeout", "1s")
	c := connect(t, g.addr)
	awaitReplyWith(c, "OK", "SET", "k", "v") // a slow machine may not connect within the hold
	g.s.say(1, topology.Switching, g.a, g.b)
	g.awaitView(t, "switchover known", noMaster)
	c.want("RESET", "RESET")
	c.want("OK", "MULTI")
	c.want("QUEUED", "INCR", "n")
	c.want("-ERR wrong number of arguments for 'get' command", "GET")
	if got := c.do("EXEC"); !strings.HasPrefix(got, "-EXECABORT") {
		t.Errorf("EXEC is answered %q", got)
	}
}

// With a monitor, the proxy tells the master of an aborted transaction. The client gets EXECABORT even if that fails.
// The write behind EXEC keeps the proxy from trying again.
func TestAbortedTransactionThatTheMasterDoesNotAnswer(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		before, after func(*testing.T, *group)
	}{
		"no master": {before: func(t *testing.T, g *group) {
			g.s.say(1, topology.Switching, g.a, g.b)
			g.awaitView(t, "switchover known", noMaster)
		}},
		"no acknowledgement": {before: func(_ *testing.T, g *group) {
			g.a.set(func() { g.a.noAcks = true })
		}},
		"a lost connection": {
			before: func(_ *testing.T, g *group) { g.a.set(func() { g.a.swallow = true }) },
			after: func(t *testing.T, g *group) {
				testkit.Eventually(t, "the write has arrived", func() bool { return slices.Contains(g.a.executed(), "SET k w") })
				g.a.set(func() { g.a.swallow = false })
				g.a.cut()
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := startGroup(t, "--event-loops", "1", "--hold-timeout", "1s")
			client := connect(t, g.addr)
			awaitReplyWith(client, "OK", "SET", "k", "v")
			g.p.allLoops()[0].engine.masterOnly.monitors.Add(1) // the fake node lacks MONITOR
			client.want("OK", "MULTI")
			client.want("-ERR wrong number of arguments for 'get' command", "GET")
			c.before(t, g)
			client.Send("EXEC")
			client.Send("SET", "k", "w")
			if client.flush(); c.after != nil {
				c.after(t, g)
			}
			if got := client.receive(); !strings.HasPrefix(got, "-EXECABORT") {
				t.Errorf("EXEC is answered %q", got)
			}
		})
	}
}
