package backend_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
)

// The stream that is kept for an absent member gives way to data: no write is refused and no key evicted.
func TestRetainedStreamYieldsToData(t *testing.T) {
	testkit.Slow(t)
	for _, policy := range []string{"noeviction", "allkeys-lru"} {
		t.Run(policy, func(t *testing.T) {
			p := beginWithin(t, 96*mb, t.TempDir(), "--managed", "yes", "--maxmemory-policy", policy)
			p.leadAlone(1)
			p.group("ERR", "RETAIN g 1 absent:1")
			p.group("ERR", "RETAIN g 1 absent:1 -3")
			p.group("", "RETAIN g 1 absent:1 0")
			kept := func() int { n, _ := strconv.Atoi(p.info("repl_backlog_histlen")); return n }
			for range 100 {
				p.must("SET k " + strings.Repeat("x", mb/4))
			}
			if kept() < 25*mb {
				t.Fatalf("%d bytes are kept", kept())
			}
			for i := range 300 { // much data, little stream
				p.must(fmt.Sprintf("SETRANGE k%d %d x", i, mb/4-100))
			}
			testkit.Eventually(t, "the stream is released", func() bool { return kept() < 2*mb })
			if keys := p.must("DBSIZE").Int; keys != 301 {
				t.Errorf("%d keys of 301 are left", keys)
			}
		})
	}
}
