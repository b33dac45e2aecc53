package backend_test

import (
	"fmt"
	"testing"

	"holdfast/backend/netio/testkit"
)

func countedMemory(t *testing.T, p *process) int64 {
	t.Helper()
	var used, uncounted int64
	report := p.must("INFO memory").Text
	if _, err := fmt.Sscan(field(report, "used_memory")+" "+field(report, "mem_not_counted_for_evict"), &used, &uncounted); err != nil {
		t.Fatal(err)
	}
	return used - uncounted
}

// The old tables of keys alone exceed the new limit.
func TestLoweredMaxmemoryKeepsWhatFits(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	const fill = `for db=0,1 do redis.call('select',db) for i=1,9000 do redis.call('set',i,'v',unpack(ARGV)) end end`
	for policy, expires := range map[string]bool{
		"allkeys-lru": true, "allkeys-lfu": false, "allkeys-random": false,
		"volatile-lru": true, "volatile-lfu": true, "volatile-random": true, "volatile-ttl": true,
	} {
		t.Run(policy, func(t *testing.T) {
			p := begin(t, t.TempDir(), "--maxmemory-policy", policy, "--maxmemory-eviction-tenacity", "100", "--repl-backlog-size", "16kb")
			const room = 120 << 10
			limit, words := countedMemory(t, p)+room, []string{"EVAL", fill, "0"}
			if expires {
				words = append(words, "EX", "1000")
			}
			if _, err := ask(t, p.data, words...); err != nil {
				t.Fatal(err)
			}
			p.must(fmt.Sprint("CONFIG SET maxmemory ", limit))
			p.must("SET one more")
			if unused := limit - countedMemory(t, p); unused > room/4 || unused < -room/8 {
				t.Errorf("%d of %d bytes are unused", unused, room)
			}
		})
	}
}
