package backend_test

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
)

// Each way of running out of memory has a notice with its own remedy.
func TestFullMemoryIsReported(t *testing.T) {
	testkit.Slow(t)
	if ranInSubprocess(t) {
		return
	}
	p := beginWithin(t, 48*mb, t.TempDir())
	refused := func(words ...string) bool {
		_, err := ask(t, p.data, words...)
		return err != nil && strings.HasPrefix(err.Error(), "OOM ")
	}
	if !refused("EVAL", "return redis.error_reply('OOM made up')", "0") || p.mentions("memory-full") {
		t.Error("a script's own error counts")
	}
	keys := 0
	for _, c := range []struct {
		notice  string
		provoke func() bool
	}{
		{"maxmemory is 1B, and the policy noeviction", func() bool {
			p.must("CONFIG SET maxmemory 1")
			defer p.must("CONFIG SET maxmemory 0")
			return refused("SET", "key", "value")
		}},
		{"Make it smaller", func() bool { return refused("SETRANGE", "key", fmt.Sprint(400*mb), "x") }},
		{"Delete keys, or give the node more memory", func() bool {
			for keys < 1000 && !refused("SETRANGE", fmt.Sprint(keys), fmt.Sprint(mb/2), "x") {
				keys++
			}
			return keys < 1000
		}},
	} {
		testkit.Eventually(t, "a notice says "+c.notice, func() bool { return c.provoke() && p.mentions(c.notice) })
	}
}
