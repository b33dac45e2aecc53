package backend_test

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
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

func TestFullMemoryIsReportedUntilThereIsRoom(t *testing.T) {
	t.Parallel()
	p := begin(t, t.TempDir())
	p.must(fmt.Sprintf("SETRANGE key %d x", 20*mb))
	limit := resp.ParseInfo(p.must("INFO memory").Text).Int("used_memory") * 102 / 100
	p.must("CONFIG SET maxmemory 1")
	testkit.Eventually(t, "the notice begins", func() bool { return p.mentions("memory-full") })
	p.must(fmt.Sprint("CONFIG SET maxmemory ", limit))
	testkit.Eventually(t, "it has the new limit", func() bool { return !p.mentions("maxmemory is 1B") && p.mentions("less than 5% is free") })
	p.must(fmt.Sprint("CONFIG SET maxmemory ", 2*limit))
	testkit.Eventually(t, "it ends", func() bool { return !p.mentions("memory-full") })
}
