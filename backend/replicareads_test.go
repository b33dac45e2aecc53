package backend_test

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
)

// sharingNodes returns a master, two replicas, and a replica of the first replica.
func sharingNodes(t *testing.T, flags ...string) (nodes []*process) {
	for i := range 4 {
		nodes = append(nodes, begin(t, t.TempDir(), append([]string{"--repl-diskless-sync-delay", "0"}, flags...)...))
		if i > 0 {
			nodes[i].must(fmt.Sprintf("REPLICAOF 127.0.0.1 %d", nodes[i/3].port))
			nodes[i].awaitInfo("master_link_status", "up")
		}
	}
	return nodes
}

// awaitEverywhere waits until all nodes reply to the request with the number.
func awaitEverywhere(nodes []*process, request string, want int) {
	for i, p := range nodes {
		p.t.Helper()
		testkit.Eventually(p.t, fmt.Sprintf("%.80s is %d at node %d", request, want, i), func() bool { return p.must(request).Int == int64(want) })
	}
}

func TestEveryNodeKnowsWhenKeysWereRead(t *testing.T) {
	t.Parallel()
	nodes := sharingNodes(t)
	const many = 5000
	forKeys := func(body string) string {
		return fmt.Sprintf("local n = 0 for i = 1, %d do local k = ARGV[1] .. i %s end return n", many, body)
	}
	run := func(p *process, words ...string) int64 {
		v, err := ask(t, p.data, words...)
		if err != nil {
			t.Fatal(err)
		}
		return v.Int
	}
	nodes[0].must("SET model value")
	dump, prefixes := nodes[0].must("DUMP model").Text, []string{"a", "b", "c", "d", "unread"}
	for _, prefix := range prefixes {
		run(nodes[0], "EVAL", forKeys("redis.call('RESTORE', k, 0, ARGV[2], 'IDLETIME', 100000)"), "0", prefix, dump)
	}
	awaitEverywhere(nodes, "DBSIZE", 1+len(prefixes)*many)
	for i, p := range nodes {
		run(p, "EVAL_RO", forKeys("redis.call('GET', k)"), "0", prefixes[i])
		p.mustAll("CLIENT NO-TOUCH ON", "GET unread1", "CLIENT NO-TOUCH OFF")
	}
	idle := forKeys("if redis.call('OBJECT', 'IDLETIME', k) > 50000 then n = n + 1 end")
	for i, p := range nodes {
		for _, prefix := range prefixes[:len(nodes)] {
			testkit.Eventually(t, fmt.Sprintf("node %d knows of the reads of %s", i, prefix), func() bool { return run(p, "EVAL_RO", idle, "0", prefix) == 0 })
		}
		if n := run(p, "EVAL_RO", idle, "0", "unread"); n != many {
			t.Errorf("only %d unread keys are idle at node %d", n, i)
		}
	}
}

func TestEveryNodeCountsEachAccessOnce(t *testing.T) {
	t.Parallel()
	nodes := sharingNodes(t, "--lfu-log-factor", "0", "--lfu-decay-time", "0")
	master, long := nodes[0], strings.Repeat("k", 1<<20)
	for _, p := range nodes {
		p.mustAll("CONFIG SET maxmemory-policy allkeys-lfu", "SELECT 9")
	}
	master.mustAll("SET shared v", "SET "+long+" v")
	want := map[string]int{"shared": 5, long: 5}
	for i, row := range [][2]string{
		{"SET # v", "SET # w EX 1000"}, {"SET # v", "GETEX # EX 1000"}, {"SET # v", "COPY # to REPLACE"}, {"SET # v", "BITOP ONE to #"},
		{"SADD # 1", "SADD # 1"}, {"SADD # 1", "SUNIONSTORE to #"}, {"SADD # 1", "SORT # BY nosort STORE to"}, {"ZADD # 1 a", "ZUNIONSTORE to 1 #"},
		{"SET # v", "EVAL redis.call('SET','to',redis.call('GET','#')) 0"},
	} {
		key := fmt.Sprint("row", i)
		master.mustAll(strings.ReplaceAll(row[0], "#", key), strings.ReplaceAll(row[1], "#", key))
		want[key] = int(master.must("OBJECT FREQ " + key).Int)
	}
	for i, request := range []string{
		"SET # w NX", "SETNX # w", "MSETNX # w", "MSETEX 1 # w NX", "SET # w IFEQ x", "SET # w NX GET", "DELIFEQ # x", "EXPIRE # 1000 XX",
		"SETBIT # 0 0", "RENAME # #", "RENAMENX # to", "RENAMENX to #", "COPY to #", "PERSIST #",
		"GETSET # w", "SET # w GET", "SET # w XX", "SET # w IFEQ v", "SET # w IFEQ v GET",
	} {
		key := fmt.Sprint("once", i)
		master.mustAll("SET "+key+" v", strings.ReplaceAll(request, "#", key))
		want[key] = 6
	}
	awaitEverywhere(nodes, "DBSIZE", len(want)+1)
	readAtAll := func() {
		for _, key := range []string{long, "shared"} {
			for _, p := range nodes {
				p.must("GET " + key)
				want[key]++
			}
		}
		awaitEverywhere(nodes, "OBJECT FREQ shared", want["shared"]) // the last access in each report
		for key, n := range want {
			awaitEverywhere(nodes, "OBJECT FREQ "+key, n)
		}
	}
	readAtAll()

	// Reads during a change of master arrive over the new connections, and earlier ones are not repeated.
	master.stop()
	nodes = nodes[1:]
	nodes[1].must("GET shared")
	want["shared"]++
	nodes[0].must("REPLICAOF NO ONE")
	nodes[1].must(fmt.Sprintf("REPLICAOF 127.0.0.1 %d", nodes[0].port))
	readAtAll()
}

func TestLoadedKeysAreNotIdle(t *testing.T) {
	t.Parallel()
	master, replica := begin(t, t.TempDir(), "--repl-diskless-sync-delay", "0"), begin(t, t.TempDir())
	master.must("SET k v")
	replica.must(fmt.Sprintf("REPLICAOF 127.0.0.1 %d", master.port))
	awaitEverywhere([]*process{replica}, "DBSIZE", 1)
	if idle := replica.must("OBJECT IDLETIME k").Int; idle > 1000 {
		t.Errorf("a new key has been idle for %d seconds", idle)
	}
}

// A replica reads keys for writes such as COPY, which the master has counted already.
func TestReplicaCountsHitsOfClientsOnly(t *testing.T) {
	t.Parallel()
	master, replica := begin(t, t.TempDir()), begin(t, t.TempDir())
	replica.must(fmt.Sprintf("REPLICAOF 127.0.0.1 %d", master.port))
	has := func(keys string) {
		t.Helper()
		testkit.Eventually(t, "the replica has keys: "+keys, func() bool { return strings.Contains(replica.must("INFO keyspace").Text, "keys="+keys+",") })
	}
	master.must("SADD a 1")
	has("1")
	master.must("SUNIONSTORE b a none")
	master.must("COPY a c")
	has("3")
	replica.must("SMEMBERS a")
	stats := replica.must("INFO stats").Text
	if got := field(stats, "keyspace_hits") + " " + field(stats, "keyspace_misses"); got != "1 0" {
		t.Errorf("hits and misses of one read: %s", got)
	}
}
