package engine

import (
	"strings"
	"testing"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/testkit"
)

func TestClusterServesReadsWhileWritesArePaused(t *testing.T) {
	t.Parallel()
	r := newRouting(t, clustertest.Start(t, 2, 0))
	key, reader := r.tag(t, r.a), connect(t, r.addr)
	reader.want("1", "INCR", key)
	reader.want("OK", "CLIENT", "PAUSE", "600000", "WRITE")
	writer := connect(t, r.addr)
	writer.want("1", "GET", key)
	writer.Send("INCR", key)
	if err := writer.Flush(writer.ctx); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the write is paused", func() bool {
		return strings.Contains(r.a.Do("INFO", "clients").Text, "blocked_clients:1")
	})
	for range 8 { // some of them share the writer's event loop
		connect(t, r.addr).want("1", "GET", key)
	}
	reader.want("1", "GET", key)
	reader.want("OK", "CLIENT", "UNPAUSE")
	if got := writer.receive(); got != "2" {
		t.Errorf("the paused write got %q", got)
	}
	writer.want("3", "INCR", key)
}
