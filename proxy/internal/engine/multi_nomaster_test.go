package engine

import (
	"strings"
	"testing"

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
