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
	testkit.Long(t)
	for _, policy := range []string{"noeviction", "allkeys-lru"} {
		t.Run(policy, func(t *testing.T) {
			if ranInSubprocess(t) {
				return
			}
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
			// Much data, little stream. The data grows until the stream yields.
			written := int64(1)
			for ; written <= 300 || kept() >= 2*mb; written++ {
				if written > 96*4 {
					t.Fatalf("%d bytes are kept beside data that fills the room", kept())
				}
				p.must(fmt.Sprintf("SETRANGE k%d %d x", written, mb/4-100))
			}
			if keys := p.must("DBSIZE").Int; keys != written {
				t.Errorf("%d keys of %d are left", keys, written)
			}
		})
	}
}
