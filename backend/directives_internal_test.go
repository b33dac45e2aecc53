package backend

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio"
)

// These directives tune background work. The tests use a node without a timer and do that work themselves.

// execute runs an inline command and returns the reply.
func execute(n *Node, format string, args ...any) string {
	x := &n.ctx.client
	x.Out, x.Proto = x.Out[:0], 2
	n.serve(&session{node: n, proto: 2, authed: true}, x, words(fmt.Sprintf(format, args...)))
	return strings.TrimSpace(string(x.Out))
}

func TestDirectivesOfLFU(t *testing.T) {
	t.Parallel()
	n := atRest(t, "--maxmemory-policy", "allkeys-lfu")
	n.tick()
	execute(n, "CONFIG SET lfu-log-factor 0 lfu-decay-time 5")
	execute(n, "SET k v")
	for range 50 {
		execute(n, "GET k")
	}
	n.Store.SetNow(n.Now + time.Hour.Milliseconds())
	if got, want := execute(n, "OBJECT FREQ k"), fmt.Sprint(":", 5+50-60/5); got != want {
		t.Errorf("the counter is %s, want %s", got, want)
	}
}

func TestMoreSamplesEvictTheBestKey(t *testing.T) {
	t.Parallel()
	n := atRest(t, "--maxmemory-policy", "allkeys-lru")
	hits := func(samples int) (hits int) {
		execute(n, "CONFIG SET maxmemory-samples %d", samples)
		for round := range 40 {
			execute(n, "FLUSHALL")
			for i := range 30 {
				execute(n, "SET %d:%d v", round, i)
			}
			n.Store.DB(0).SetIdle(fmt.Appendf(nil, "%d:0", round), 1000)
			if n.Store.Evict(); execute(n, "EXISTS %d:0", round) == ":0" {
				hits++
			}
		}
		return hits
	}
	if few, many := hits(1), hits(64); few >= 20 || many <= 20 {
		t.Errorf("the oldest key is evicted in %d of 40 rounds with 1 sample, in %d with 64", few, many)
	}
}

func TestTenacityBoundsEviction(t *testing.T) {
	t.Parallel()
	n := atRest(t, "--maxmemory-policy", "allkeys-random")
	for i := range 1000 {
		execute(n, "SET %d v", i)
	}
	for _, tenacity := range []int{0, 100} {
		execute(n, "CONFIG SET maxmemory 1 maxmemory-eviction-tenacity %d", tenacity)
		if left := execute(n, "DBSIZE"); (left == ":0") != (tenacity == 100) {
			t.Errorf("tenacity %d leaves %s keys", tenacity, left)
		}
	}
}

func TestActiveRehashing(t *testing.T) {
	t.Parallel()
	n := atRest(t)
	for i := 0; i < 1000 || !n.Store.Rehash(1); i++ {
		execute(n, "SET %d v", i)
	}
	for _, value := range []string{"no", "yes"} {
		execute(n, "CONFIG SET activerehashing %s", value)
		for n.tidy() {
		}
		if unfinished := n.Store.Rehash(1); unfinished != (value == "no") {
			t.Errorf("activerehashing %s: the table is still being moved: %v", value, unfinished)
		}
	}
}

func TestExpireEffortRaisesTheShare(t *testing.T) {
	t.Parallel()
	n := atRest(t)
	for effort, want := range map[int]int{1: 25, 10: 43} {
		execute(n, "CONFIG SET active-expire-effort %d", effort)
		if got := n.upkeep.share(); got != want {
			t.Errorf("at effort %d, expiry gets %d%% of the time, want %d%%", effort, got, want)
		}
	}
}

// LoopCount returns how many event loops have a client.
func (n *Node) LoopCount() int {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	loops := map[*netio.Loop]bool{}
	for s := range n.clients.all.Values {
		loops[s.conn.Loop()] = true
	}
	return len(loops)
}

func TestLoopsFollowTheCores(t *testing.T) {
	for cores, want := range map[int]int{1: 1, 2: 1, 7: 1, 8: 2, 12: 3, 16: 4, 128: 4} {
		if got := loopCount(0, cores); got != want {
			t.Errorf("%d loops for %d cores, want %d", got, cores, want)
		}
	}
	if got := loopCount(8, 2); got != 8 {
		t.Errorf("%d loops with event-loops 8", got)
	}
}
