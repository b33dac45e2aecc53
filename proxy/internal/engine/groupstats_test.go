package engine

import (
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
)

// INFO counts what all nodes have counted. A replica that hangs counts as it last did, and holds up the
// client for a moment only.
func TestInfoCountsAllNodes(t *testing.T) {
	testkit.Long(t)
	g := startGroup(t)
	g.a.set(func() { g.a.info = "run_id:a\r\nkeyspace_hits:1\r\n" })
	g.b.set(func() { g.b.info = "run_id:b\r\nkeyspace_hits:2\r\n" })
	c := connect(t, g.addr)
	const want = "role:master\r\nrun_id:a\r\nkeyspace_hits:3\r\n"
	testkit.Eventually(t, "the hits are added up", func() bool { return c.do("INFO") == want })

	for _, request := range [][]string{{"SET", "k", "v"}, {"INFO", "stats"}, {"CLIENT", "REPLY", "SKIP"}, {"INFO"}, {"GET", "k"}} {
		c.Send(request...)
	}
	for _, want := range []string{"OK", want, "v"} {
		if got := c.receive(); got != want {
			t.Errorf("in a pipeline: got %q, want %q", got, want)
		}
	}

	g.b.set(func() { g.b.ignores = "INFO" })
	g.a.set(func() { g.a.info = "run_id:a\r\nkeyspace_hits:5\r\n" })
	began := time.Now()
	c.want("role:master\r\nrun_id:a\r\nkeyspace_hits:7\r\n", "INFO")
	if took := time.Since(began); took > patience/2 {
		t.Errorf("INFO took %v", took)
	}
}

// A client goes on after INFO was refused because the master may have died of it.
func TestClientGoesOnWithoutFigures(t *testing.T) {
	g := startGroup(t)
	c := connect(t, g.addr)
	c.want("OK", "SET", "k", "1")
	g.a.set(func() { g.a.ignores = "INFO" })
	c.Send("INFO", "everything")
	c.flush()
	testkit.Eventually(t, "in flight", func() (placed bool) {
		g.a.set(func() { _, placed = g.a.placed["INFO everything"] })
		return placed
	})
	g.tellLong(g.a, "INFO everything", true)
	g.succeed(2, g.a, g.b)
	if got := c.receive(); !strings.HasPrefix(got, "-NOTAPPLIED INFO ") {
		t.Error(got)
	}
	c.want("1", "INCR", "n")
}
