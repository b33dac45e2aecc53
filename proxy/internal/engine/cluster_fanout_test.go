package engine

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
)

// wholeCluster is a client of a proxy in front of three masters, each with a replica.
type wholeCluster struct {
	*conn
	*clustertest.Cluster
	proxy *Proxy
	addr  string
}

// The stories share one cluster, because it is slow to start. Those that change its layout come last.
func TestClusterActsAsOneServer(t *testing.T) {
	t.Parallel()
	servers := clustertest.Start(t, 3, 1, "--enable-debug-command", "yes")
	p, addr := startProxy(t, "--cluster", servers.Seeds(), "--cluster-split", "yes", "--hold-timeout", "1m", "--connect-timeout", "1m")
	for _, story := range []struct {
		name string
		run  func(wholeCluster)
	}{
		{"split", wholeCluster.splits},
		{"split with RESP3", func(c wholeCluster) { c.value("HELLO", "3"); c.splits() }},
		{"partial write", wholeCluster.reportsPartialWrites},
		{"strict", wholeCluster.refusesToSplit},
		{"keyspace", wholeCluster.coversTheKeyspace},
		{"pipeline", wholeCluster.keepsPipelineOrder},
		{"standalone", wholeCluster.looksStandalone},
		{"statistics", wholeCluster.mergesStatistics},
		{"statistics with RESP3", func(c wholeCluster) { c.value("HELLO", "3"); c.mergesStatistics() }},
		{"settings", wholeCluster.configuresAllNodes},
		{"scripts", wholeCluster.managesScripts},
		{"endless script", wholeCluster.killsScripts},
		{"large KEYS", wholeCluster.boundsKeys},
		{"scan", wholeCluster.scans},
		{"split in a moving slot", wholeCluster.splitsDuringMove},
		{"scan through changes", wholeCluster.scansThroughChanges},
		{"missing shard", wholeCluster.failsWithoutAShard},
	} {
		t.Run(story.name, func(t *testing.T) {
			c := wholeCluster{connect(t, addr), servers, p, addr}
			c.want("OK", "FLUSHALL")
			story.run(c)
		})
	}
}

// through returns a client of another proxy for the same cluster.
func (c wholeCluster) through(flags ...string) wholeCluster {
	p, addr := startProxy(c.t, append(flags, "--cluster", c.Seeds())...)
	return wholeCluster{connect(c.t, addr), c.Cluster, p, addr}
}

func (c wholeCluster) value(args ...string) resp.Value {
	c.t.Helper()
	v, err := c.Do(c.ctx, args...)
	if err != nil {
		c.t.Fatalf("%.40q: %v", args, err)
	}
	return v
}

func (c wholeCluster) wantPart(part string, args ...string) {
	c.t.Helper()
	if got := c.do(args...); !strings.Contains(got, part) {
		c.t.Errorf("%q: got %.300q, want it to contain %q", args, got, part)
	}
}

// fill creates n keys and returns them sorted.
func (c wholeCluster) fill(prefix string, n int) (keys []string) {
	request := []string{"MSET"}
	for i := range n {
		keys = append(keys, fmt.Sprintf("%s%04d", prefix, i))
		request = append(request, keys[i], "v")
	}
	c.value(request...)
	return keys
}

// The keys b, c and a belong to the first, second and third master.
func (c wholeCluster) splits() {
	c.want("OK", "MSET", "a", "0", "b", "2", "{a}x", "", "c", "\r\n", "a", "1")
	c.want("1", "LPUSH", "list", "x")
	c.want("[\r\n 1 nil 2  1 nil]", "MGET", "c", "a", "none", "b", "{a}x", "a", "list")
	c.want("3", "EXISTS", "a", "b", "a", "none")
	c.want("2", "TOUCH", "a", "b", "none")
	c.want("-ERR wrong number of arguments for 'mset' command", "MSET", "a", "9", "b")
	c.wantPart("-CROSSSLOT", "MSETNX", "x", "1", "y", "2")
	c.want("[1 nil nil]", "MGET", "a", "x", "y")
	c.want("2", "DEL", "a", "b", "a")
	c.want("2", "UNLINK", "c", "list", "b")

	large := strings.Repeat("x", 300_000)
	c.value("MSET", "a", large+"a", "b", large+"b")
	if !slices.Equal(c.value("MGET", "b", "a").Strings(), []string{large + "b", large + "a"}) {
		c.t.Error("large values have changed")
	}
}

func (c wholeCluster) reportsPartialWrites() {
	c.want("OK", "ACL", "SETUSER", "only-a", "on", ">secret", "~a", "+@all")
	c.want("OK", "AUTH", "only-a", "secret")
	c.wantPart("-NOPERM", "MSET", "b", "1", "c", "1")
	c.wantPart("-NOPERM", "DEL", "a", "b")
	c.wantPart("-UNKNOWN outcome of MSET", "MSET", "a", "1", "b", "1")
	c.wantPart("-NOPERM", "MGET", "a", "b")
}

func (c wholeCluster) refusesToSplit() {
	c = c.through()
	for _, name := range []string{"MGET", "DEL", "UNLINK", "EXISTS", "TOUCH", "MSET"} {
		c.wantPart("-CROSSSLOT", name, "a", "a", "b", "b")
		c.value(name, "a", "a", "{a}b", "{a}b")
	}
}

func (c wholeCluster) coversTheKeyspace() {
	c.want("nil", "RANDOMKEY")
	c.want(strings.Repeat("0", 40), "DEBUG", "DIGEST")
	c.want("OK", "SET", "a", "1", "EX", "10000")
	c.want("a", "RANDOMKEY")
	c.wantPart("encoding:int", "DEBUG", "OBJECT", "a")
	c.wantPart("db0:keys=1,expires=1,", "INFO", "keyspace")
	keys := c.fill("k", 100)
	c.wantPart("db0:keys=101,expires=1,", "INFO")
	if got := slices.Sorted(slices.Values(c.value("KEYS", "k*").Strings())); !slices.Equal(got, keys) {
		c.t.Errorf("KEYS returns %v", got)
	}
	c.want("-ERR syntax error", "FLUSHDB", "NOW")
	c.want("-ERR wrong number of arguments for 'keys' command", "KEYS")
	c.want("OK", "MULTI")
	c.wantPart("outside MULTI", "FLUSHALL")
	c.wantPart("-EXECABORT", "EXEC")
	c.want("101", "DBSIZE")
}

func (c wholeCluster) keepsPipelineOrder() {
	steps := [][2]string{
		{"SET a 1", "OK"}, {"MSET a 2 b 2", "OK"}, {"INCR b", "3"}, {"MGET a b", "[2 3]"}, {"PING", "PONG"}, {"DBSIZE", "2"},
		{"CLIENT REPLY SKIP", ""}, {"FLUSHALL", ""}, {"INCR c", "1"}, {"SCAN 0", "[0 [c]]"},
		{"CLIENT REPLY OFF", ""}, {"DEL a c", ""}, {"INFO", ""}, {"SCAN 0", ""}, {"READONLY", ""}, {"CLIENT REPLY ON", "OK"}, {"KEYS *", "[]"},
	}
	for _, step := range steps {
		c.Send(strings.Fields(step[0])...)
	}
	for _, step := range steps {
		if step[1] == "" {
			continue
		}
		if got := c.receive(); got != step[1] {
			c.t.Errorf("%s: got %q, want %q", step[0], got, step[1])
		}
	}
}

func (c wholeCluster) looksStandalone() {
	c.wantPart("mode standalone", "HELLO")
	c.wantPart("_mode:standalone", "INFO", "server")
	c.wantPart("cluster_enabled:0", "INFO", "cluster")
	c.wantPart(" []]", "ROLE")
	c.want("[cluster-enabled no]", "CONFIG", "GET", "cluster-enabled")
	if info := c.do("INFO"); strings.Contains(info, "slave0") {
		c.t.Errorf("INFO names a replica:\n%s", info)
	}
	for _, request := range []string{"CLUSTER SLOTS", "CLUSTER RESET", "CLUSTER NEWER", "READONLY", "ASKING"} {
		c.want("-ERR This instance has cluster support disabled", strings.Fields(request)...)
	}
	c.wantPart("send it to the node directly", "SHUTDOWN")
	c.want("OK", "SELECT", "0")
	_, refusal := c.Nodes[0].Try("SELECT", "1")
	c.wantPart(fmt.Sprint("-", refusal), "SELECT", "1")
	c.want("OK", "SET", "a", "1")
}

func (c wholeCluster) mergesStatistics() {
	c.want("OK", "CONFIG", "RESETSTAT")
	c.want("OK", "CONFIG", "SET", "slowlog-log-slower-than", "0", "slowlog-max-len", "10000")
	c.want("OK", "SLOWLOG", "RESET")
	for _, key := range []string{"a", "b", "c"} {
		c.want("1", "INCR", key)
		c.wantPart("[INCR "+key+"]", "SLOWLOG", "GET", "-1")
	}
	c.wantPart("cmdstat_incr:calls=3,", "INFO", "commandstats")
	c.wantPart("[incr [calls 3 ", "LATENCY", "HISTOGRAM", "incr")
	c.wantPart(" keys.count 3 ", "MEMORY", "STATS")
	c.wantPart("# "+c.Nodes[2].Addr, "MEMORY", "DOCTOR")
	c.wantPart("[running_script nil engines [LUA ", "FUNCTION", "STATS")
	c.want("OK", "ACL", "LOG", "RESET")
	connect(c.t, c.Nodes[2].Addr).do("AUTH", "stranger", "secret")
	c.wantPart("username stranger", "ACL", "LOG")
}

func (c wholeCluster) configuresAllNodes() {
	c.want("OK", "CONFIG", "SET", "maxmemory", "1gb", "timeout", "9000")
	c.want("[timeout 9000]", "CONFIG", "GET", "timeout")
	c.wantPart("maxmemory_human:3.00G", "INFO", "memory")
	c.want("OK", "ACL", "SETUSER", "reader", "on", ">secret", "+@read")
	for _, n := range c.Nodes {
		direct := connect(c.t, n.Addr)
		direct.want("[timeout 9000]", "CONFIG", "GET", "timeout")
		direct.want("OK", "AUTH", "reader", "secret")
	}
	c.wantPart("concerns a single node", "CONFIG", "SET", "timeout", "1", "Cluster-Announce-Port", "1")

	replica := c.ReplicaOf(c.Nodes[1])
	replica.Do("ACL", "SETUSER", "default", "-config|set")
	c.wantPart("failed at "+replica.Addr+": NOPERM", "CONFIG", "SET", "timeout", "0")
	replica.Do("ACL", "SETUSER", "default", "+@all")
	replica.Do("ACL", "SETUSER", "stray")
	c.want("1", "ACL", "DELUSER", "stray", "nobody")

	c.want("OK", "AUTH", "reader", "secret")
	c.wantPart("-NOPERM", "CONFIG", "SET", "timeout", "1")
	c.wantPart("-NOPERM", "SCRIPT", "KILL")
}

func (c wholeCluster) managesScripts() {
	sha := c.do("SCRIPT", "LOAD", "return 7")
	c.want("lib", "FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 8 end)")
	for _, key := range []string{"a", "b", "c"} {
		c.want("7", "EVALSHA", sha, "1", key)
		c.want("8", "FCALL", "f", "1", key)
	}
	c.want("[1 0]", "SCRIPT", "EXISTS", sha, c.Nodes[0].Do("SCRIPT", "LOAD", "return 9").Text)
	c.want("OK", "SCRIPT", "FLUSH")
	c.want("OK", "FUNCTION", "DELETE", "lib")
	c.wantPart("-NOSCRIPT", "EVALSHA", sha, "1", "a")
	c.wantPart("-ERR Function not found", "FCALL", "f", "1", "a")
}

func (c wholeCluster) killsScripts() {
	c = c.through("--event-loops", "1", "--hold-timeout", "1m") // all clients share their connections
	c.want("OK", "CONFIG", "SET", "busy-reply-threshold", "10")
	c.wantPart("-NOTBUSY", "SCRIPT", "KILL")
	runner := connect(c.t, c.addr)
	for _, key := range []string{"a", "b", "c"} {
		master := c.Owner(c.Slot(key))
		runner.Send("EVAL", "while true do end", "1", key)
		if err := runner.Flush(c.ctx); err != nil {
			c.t.Fatal(err)
		}
		testkit.Eventually(c.t, "the master is busy", func() bool { _, err := master.Try("PING"); return err != nil })
		connect(c.t, c.addr).want("OK", "SCRIPT", "KILL")
		if got := runner.receive(); !strings.Contains(got, "killed") {
			c.t.Errorf("the script returns %q", got)
		}
	}

	c.through("--requirepass", "secret").wantPart("-NOAUTH", "SCRIPT", "KILL")
	c.Each("CONFIG", "SET", "requirepass", "secret")
	connect(c.t, c.addr).want("-"+noAuth, "SCRIPT", "KILL")
	c.through("--auth-pass", "secret").wantPart("-NOAUTH", "SCRIPT", "KILL")
	c.Each("CONFIG", "SET", "requirepass", "")
}

func (c wholeCluster) boundsKeys() {
	c.fill(strings.Repeat("k", 1000), 300)
	c = c.through("--client-output-buffer-limit", "normal 200kb 0 0")
	c.wantPart("use SCAN", "KEYS", "*")
	c.want("300", "DBSIZE")
}

func (c wholeCluster) splitsDuringMove() {
	c.want("OK", "MSET", "{c}1", "1", "{c}2", "2", "a", "3")
	move := c.BeginMove(c.Slot("c"), c.Nodes[0])
	move.Keys("{c}1")
	c.want("[1 3]", "MGET", "{c}1", "a")
	c.want("OK", "MSET", "{c}1", "4", "a", "5")
	c.want("3", "DBSIZE")
	c.Send("MGET", "{c}1", "a", "{c}2") // its keys are on both sides, so it waits for the end of the move
	if err := c.Flush(c.ctx); err != nil {
		c.t.Fatal(err)
	}
	move.Finish()
	if got := c.receive(); got != "[4 5 2]" {
		c.t.Errorf("MGET returns %q", got)
	}
}

func (c wholeCluster) failsWithoutAShard() {
	patient := c
	c = c.through("--hold-timeout", "100ms", "--cluster-split", "yes")
	testkit.Eventually(c.t, "the proxy serves", func() bool { return c.do("DBSIZE") == "0" })
	lost := c.Key(c.Nodes[2], "lost")
	c.Nodes[2].Kill()
	for _, request := range []string{"DBSIZE", "INFO keyspace", "KEYS *", "SCAN 0", "MGET b " + lost} {
		c.wantPart("-UNAVAILABLE", strings.Fields(request)...)
	}
	c.wantPart("-UNKNOWN", "MSET", lost, "1", "b", "1")
	c.wantPart("-UNKNOWN", "FLUSHALL")
	c.wantPart("redis_version:", "INFO", "server")
	patient.wantPart("missing_shards:", "INFO")
}
