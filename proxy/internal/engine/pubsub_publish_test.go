package engine

import (
	"fmt"
	"slices"
	"strings"
	"testing"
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
