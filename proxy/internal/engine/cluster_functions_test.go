package engine

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/testkit"
)

// library returns the code of a library whose only function has the library's name. The function is read-only
// unless it runs a command.
func library(name, body string) string {
	flags := "'no-writes'"
	if strings.Contains(body, "redis.call") {
		flags = ""
	}
	return fmt.Sprintf("#!lua name=%[1]s\nredis.register_function{function_name='%[1]s', callback=function(KEYS, ARGV) %s end, flags={%s}}", name, body, flags)
}

func TestNewShardGetsTheFunctions(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newRouting(t, clustertest.Start(t, 2, 0))
	c, tag := connect(t, r.addr), r.tag(t, r.a)
	for _, name := range []string{"kept", "replaced", "deleted", "early"} {
		c.want(name, "FUNCTION", "LOAD", library(name, "return 1"))
	}
	c.want("OK", "FUNCTION", "DELETE", "early")
	joined := r.AddMaster()
	awaitLibraries := func(n int) {
		t.Helper()
		testkit.Eventually(t, "the new master has the libraries", func() bool { return len(joined.Do("FUNCTION", "LIST").Elems) == n })
	}
	awaitLibraries(3)

	// The master misses two changes, as if they came through a proxy that does not know it yet.
	r.a.Do("FUNCTION", "DELETE", "deleted")
	r.b.Do("FUNCTION", "DELETE", "deleted")
	joined.Do("FUNCTION", "LOAD", library("own", "return 3")) // the only copy, which must stay
	r.a.Do("FUNCTION", "LOAD", "REPLACE", library("replaced", "return 2"))
	r.b.Do("FUNCTION", "LOAD", "REPLACE", library("replaced", "return 2"))
	r.BeginMove(r.Slot(tag), joined).Finish()
	awaitReplyOf(t, joined, "2", "FCALL", "replaced", "0")
	awaitLibraries(3)
	c.wantPipeline(tag, "FCALL own 1 # => 3", "FCALL kept 1 # => 1", "FCALL_RO replaced 1 # => 2", "FCALL deleted 1 # => -ERR Function not found",
		"MULTI => OK", "FCALL kept 1 # => QUEUED", "EXEC => [1]")

	// A proxy that starts later finds a master without libraries.
	joined.Do("FUNCTION", "FLUSH")
	startProxy(t, "--cluster", r.Seeds())
	awaitLibraries(2)
}
