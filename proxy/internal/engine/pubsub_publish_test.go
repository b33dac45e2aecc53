package engine

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
)

// A demoted master publishes no message that is pipelined behind a write which it refuses.
func TestMessageFollowsItsRefusedCause(t *testing.T) {
	t.Parallel()
	for name, x := range map[string]struct {
		rights, setup, requests string
		times                   int
		guarded                 bool
	}{
		"short":           {"+@all", "PING", "INCR n|PUBLISH c m", 1, false},
		"shard channel":   {"+@all", "PING", "INCR n|GET n|SPUBLISH c m", 1, false},
		"transaction":     {"allchannels", "PING", "INCR n|MULTI|PUBLISH c m|EXEC", 1, false},
		"own connection":  {"+@all", "CLIENT TRACKING ON", "INCR n|PUBLISH c m", 50, true},
		"long":            {"+@all", "PING", "INCR n|PUBLISH c m", 50, true},
		"without scripts": {"-@scripting", "PING", "INCR n|PUBLISH c m", 50, false},
	} {
		t.Run(name, func(t *testing.T) {
			d := startDemotion(t)
			d.direct.want("OK", "ACL", "SETUSER", "app", "on", ">secret", "~*", "&c", "+@all", x.rights)
			c, requests := d.client("AUTH app secret", x.setup), slices.Repeat(strings.Split(x.requests, "|"), x.times)
			published := func(want int) {
				t.Helper()
				var n int
				_, stats, _ := strings.Cut(d.direct.do("INFO", "commandstats"), "publish:calls=")
				if fmt.Sscanf(stats, "%d", &n); n != want {
					t.Errorf("the server has published %d messages, want %d", n, want)
				}
			}
			healthy := c.pipeline(strings.Join(requests, "|"))
			if guarded := strings.Contains(d.direct.do("INFO", "memory"), "number_of_cached_scripts:2"); guarded != x.guarded {
				t.Errorf("the guard was used: %v", guarded)
			}
			d.direct.want("1", "DEL", "n")
			d.refuse(c, requests, func() { published(x.times) })
			for i := range requests {
				if got := c.receive(); strings.HasPrefix(got, "-") || !strings.Contains(healthy, got) {
					t.Fatalf("request %d got %q; from the master they got %q", i, got, healthy)
				}
			}
			published(2 * x.times)
			if got := c.pipeline(strings.Repeat("INCR n|PUBLISH other m|", 20) + "PING"); x.rights != "allchannels" && strings.Count(got, "-NOPERM ") != 20 {
				t.Errorf("messages to a forbidden channel got %q", got)
			}
		})
	}
}

// The same holds for requests that have waited for a connection together, if it leads to a master in FAILOVER.
func TestHeldMessageFollowsItsRefusedCause(t *testing.T) {
	t.Parallel()
	const own, shared = "CLIENT TRACKING ON", "PING" // the setup decides which connection the requests use
	for _, x := range []struct{ setup, requests, replies string }{
		{shared, "INCR n|PUBLISH c m|PUBLISH c m|INCR n|PUBLISH c m", "1|0|0|2|0"},
		{shared, "INCR n|GET n|SPUBLISH c m", "1|1|0"},
		{own, "INCR n|PUBLISH c m", "1|0"},
		{own, "INCR n|MULTI|PUBLISH c m|EXEC", "1|OK|QUEUED|[0]"},
		{own, "XADD s 2-0 f v|XREAD BLOCK 0 STREAMS s 1-0", "2-0|[[s [[2-0 [f v]]]]]"},
	} {
		t.Run(x.requests, func(t *testing.T) {
			d := startDemotion(t)
			c := d.client("XADD s 1-0 f v", x.setup)
			reports := func(section, text string) bool { return strings.Contains(d.direct.do("INFO", section), text) }
			d.direct.want("OK", "CLIENT", "PAUSE", "60000", "WRITE")
			d.direct.want("OK", "CONFIG", "SET", "maxclients", "1")
			d.direct.do("CLIENT", "KILL", "TYPE", "normal")
			testkit.Eventually(t, "the proxy has lost its connections", func() bool { return d.p.sumLoops(openToMaster) == 0 })
			c.post(strings.Split(x.requests, "|")...)
			testkit.Eventually(t, "held", func() bool { return d.p.hold.commands.Load() > 0 })
			d.direct.want("OK", "CONFIG", "SET", "maxclients", "100")
			testkit.Eventually(t, "the write is paused", func() bool { return reports("clients", "blocked_clients:1") })
			d.direct.want("OK", "REPLICAOF", "127.0.0.1", "1")
			d.direct.want("OK", "CLIENT", "UNPAUSE")
			testkit.Eventually(t, "refused", func() bool { return d.p.Counts().Refusals > 0 })
			if reports("commandstats", "publish:calls=") {
				t.Error("the replica has published the message")
			}
			d.direct.want("OK", "REPLICAOF", "NO", "ONE")
			d.expect(c, strings.Split(x.replies, "|")...)
		})
	}
}

// openToMaster counts the loop's usable connections to the master.
func openToMaster(l *loop) (n int) {
	for s := range l.pools {
		for _, nq := range append([]*nodeQueue{s.master}, s.dedicated...) {
			if nq.ready() {
				n++
			}
		}
	}
	return n
}
