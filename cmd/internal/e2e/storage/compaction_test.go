package storage

import (
	"flag"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
)

var (
	memoryFull = flag.Bool("memory.full", false, "run TestMemoryComesBack with every type at full size, and with a replica")
	memoryMB   = flag.Int("memory.mb", 1024, "megabytes that -memory.full writes of each type")
)

// shapes are the ways to store item i with the value v in round r, and to delete it, in Lua. k is a
// name for the item. bytes is about what an item takes beside its value.
var shapes = []struct {
	name, add, remove string
	bytes             int
}{
	{"strings", `call('set', k, v)`, `call('del', k)`, 40},
	{"strings with TTL", `call('set', k, v, 'ex', 9999)`, `call('del', k)`, 60},
	{"long strings", `call('set', k, v:rep(60))`, `call('del', k)`, 24000},
	{"listpack hashes", `for f = 1, #v / 50 do call('hset', k, f, v:sub(1, 50)) end`, `call('del', k)`, 80},
	{"intsets", `local m = {} for j = 1, #v / 8 do m[j] = 5e9 + j end call('sadd', k, unpack(m))`, `call('del', k)`, 80},
	{"small hash tables", `call('hset', k, 'f', v)`, `call('del', k)`, 220},
	{"small sorted sets", `call('zadd', k, 1, v)`, `call('del', k)`, 1000},
	{"small lists", `call('rpush', k, v)`, `call('del', k)`, 80},
	{"small streams", `call('xadd', k, 1, 'f', v) call('xgroup', 'create', k, 'g', 0) call('xreadgroup', 'group', 'g', 'c', 'streams', k, '>')`, `call('del', k)`, 500},
	{"one hash", `call('hset', 'one', k, v)`, `call('hdel', 'one', k)`, 40},
	{"one set", `call('sadd', 'one', k .. v)`, `call('srem', 'one', k .. v)`, 40},
	{"one sorted set", `call('zadd', 'one', i % 1000, k .. v)`, `call('zrem', 'one', k .. v)`, 60},
	{"long lists", `call('rpush', r .. ':' .. i % 500, v)`, `if i < 500 then call('del', k) end`, 10},
	{"long streams", `local s = r .. ':' .. i % 500 call('xadd', s, '*', 'f', v) if i < 500 then call('xgroup', 'create', s, 'g', 0) end call('xreadgroup', 'group', 'g', i % 7, 'streams', s, '>')`, `if i < 500 then call('del', k) end`, 80},
}

// forItems runs a Lua statement for n items with values of a size, each with a probability.
func forItems(t *testing.T, addr, statement string, n, size int, probability float64) {
	t.Helper()
	script := fmt.Sprintf(`local call, r, v = redis.call, %d, string.rep('v', %[1]d) math.randomseed(ARGV[1])
		for i = 0 + ARGV[1], ARGV[2] - 1 do local k = r .. ':' .. i if math.random() < %g then %s end end`, size, probability, statement)
	for from, batch := 0, 1+200_000/size; from < n; from += batch {
		if _, err := harness.Do(t, time.Minute, addr, "EVAL", script, "0", strconv.Itoa(from), strconv.Itoa(min(from+batch, n))); err != nil {
			t.Fatalf("item %d of %d with %d bytes: %v", from, n, size, err)
		}
	}
}

// nodeNumber returns a field of a node's INFO.
func nodeNumber(t *testing.T, addr, field string) int64 {
	t.Helper()
	text := resp.ParseInfo(harness.MustDo(t, addr, "INFO"))[field]
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		t.Fatalf("%s in INFO of %s: %v", field, addr, err)
	}
	return n
}

// After shifting value sizes and deleting 90 % of the keys, resident memory is within 1.5 times the
// data plus 50 MB in a minute.
func TestMemoryComesBack(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	shapes, perSize := shapes, *memoryMB<<20/4
	if !*memoryFull {
		shapes, perSize = shapes[:1], 20<<20
	}
	for _, shape := range shapes {
		t.Run(shape.name, func(t *testing.T) {
			flags := []string{"--save", "", "--enable-debug-command", "yes"}
			master := startAfter(t, "true", flags...).addr
			nodes := []string{master}
			if *memoryFull {
				nodes = append(nodes, startAfter(t, "true", append(flags, "--replicaof", strings.Replace(master, ":", " ", 1))...).addr)
			}
			sizes := []int{100, 200, 400, 800}
			for _, size := range sizes {
				forItems(t, master, shape.add, perSize/(size+shape.bytes), size, 1)
			}
			t.Logf("before: %d MB resident", nodeNumber(t, master, "used_memory_rss")/1e6)
			for _, size := range sizes {
				forItems(t, master, shape.remove, perSize/(size+shape.bytes), size, 0.9)
			}
			awaitCompact(t, nodes)
		})
	}
}

// awaitCompact waits until all nodes have returned their memory, and compares their data.
func awaitCompact(t *testing.T, nodes []string) {
	began := time.Now()
	for _, addr := range nodes {
		limit := time.Minute
		if *memoryFull { // only the full form checks the speed
			limit = (limit - time.Since(began)) / harness.Patience
		}
		harness.Await(t, limit, addr+" returns its memory", func() error {
			data, resident := nodeNumber(t, nodes[0], "used_memory_dataset"), nodeNumber(t, addr, "used_memory_rss")
			if resident > data*3/2+50e6 || nodeNumber(t, nodes[0], "lazyfree_pending_objects") > 0 {
				return fmt.Errorf("%d MB of data hold %d MB", data/1e6, resident/1e6)
			}
			t.Logf("after %.1f s: %d MB of data, %d MB resident", time.Since(began).Seconds(), data/1e6, resident/1e6)
			return nil
		})
	}
	for _, replica := range nodes[1:] {
		harness.Await(t, time.Minute, "the replica has the same data", func() error {
			if got, want := harness.MustDo(t, replica, "DEBUG", "DIGEST"), harness.MustDo(t, nodes[0], "DEBUG", "DIGEST"); got != want {
				return fmt.Errorf("its digest is %s, not %s", got, want)
			}
			return nil
		})
	}
}

// A cache takes every write while its values grow, whether maxmemory or the control group is the
// lower limit, and while the append-only file fills the group's page cache.
func TestCacheEvictsBeforeItRefuses(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	for _, maxmemory := range []string{"0", "48mb"} {
		t.Run("maxmemory "+maxmemory, func(t *testing.T) {
			addr := startConfined(t, 112<<20, "--save", "", "--appendonly", "yes", "--maxmemory", maxmemory, "--maxmemory-policy", "allkeys-random").addr
			for _, size := range []int{500, 1100, 2500} {
				forItems(t, addr, `call('set', k, v)`, 50<<20/size, size, 1)
			}
			if data := nodeNumber(t, addr, "used_memory_dataset"); data < 20<<20 {
				t.Errorf("only %d MB of data are left", data>>20)
			}
			keys := nodeNumber(t, addr, "evicted_keys")
			if _, err := harness.Do(t, time.Minute, addr, "SETRANGE", "hopeless", strconv.Itoa(400<<20), "x"); err == nil {
				t.Error("400 MB fit")
			}
			if evicted := nodeNumber(t, addr, "evicted_keys") - keys; evicted > 15_000 {
				t.Errorf("%d keys were evicted for a value that can never fit", evicted)
			}
			harness.MustDo(t, addr, "SETRANGE", "grown", strconv.Itoa(20<<20), "x")
			harness.MustDo(t, addr, "SET", "large", strings.Repeat("x", 6<<20))
		})
	}
}

// Free pages between live values are too few at a time to be returned when they are freed. They must neither cause a
// refusal nor take the node past its limit, even in a script, during which no periodic task runs.
func TestScatteredFreePagesAreReturnedOnDemand(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	const pairs, size = 150, 400_000
	for name, script := range map[string]string{
		"a large value follows": `for i = 1, %d do call('del', 'b' .. i) end call('setrange', 'large', 30e6, 'x')`,
		"values outgrow them":   `local v = ('v'):rep(404e3) for i = 1, %d do call('set', 'b' .. i, v) end`,
	} {
		t.Run(name, func(t *testing.T) {
			addr := startConfined(t, 176<<20, "--save", "").addr
			forItems(t, addr, `call('set', 'a' .. i + 1, v) call('set', 'b' .. i + 1, v)`, pairs, size, 1)
			harness.MustDo(t, addr, "EVAL", "local call = redis.call "+fmt.Sprintf(script, pairs), "0")
			if keys := harness.MustDo(t, addr, "EXISTS", "a1", "a"+strconv.Itoa(pairs)); keys != "2" {
				t.Errorf("%s of 2 other keys are left", keys)
			}
		})
	}
}

// Under an address-space limit a node serves or rejects requests, but does not crash.
func TestAddressSpaceLimit(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	for _, limit := range []string{"-v 4194304", "-v 6200000", "-d 1000000"} {
		t.Run(limit, func(t *testing.T) {
			addr := startAfter(t, "ulimit "+limit, "--save", "", "--enable-debug-command", "yes").addr
			harness.MustDo(t, addr, "SETRANGE", "a", "20000000", "x")
			harness.MustDo(t, addr, "DEBUG", "RELOAD") // needs a second arena
			if v, err := harness.Do(t, time.Minute, addr, "MGET", "a", "a"); err != nil || len(v.Elems) != 2 {
				t.Fatalf("MGET: %v", err)
			}
			if _, err := harness.Do(t, time.Minute, addr, "DEBUG", "POPULATE", "7000", "key", "1000000"); err == nil || !strings.HasPrefix(err.Error(), "OOM ") {
				t.Errorf("more data than addresses: %v", err)
			}
			harness.MustDo(t, addr, "FLUSHALL")
			harness.MustDo(t, addr, "SET", "a", "b")
		})
	}
}
