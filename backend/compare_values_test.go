package backend_test

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"holdfast/backend/client"
	"holdfast/backend/internal/format/aof"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
)

var (
	comparisons    = flag.Int("compare.count", 7, "comparisons under random commands")
	comparisonSeed = flag.Uint64("compare.seed", 1, "seed of the random commands between comparisons")
)

// valueKind has the request that adds element # to the key k, the requests that
// complete the value, and changes that each affect one readable part of it.
type valueKind struct {
	name, add, complete string
	changes             []string
}

var valueKinds = []valueKind{
	{"string", "APPEND k #" + strings.Repeat("v", 130), "", []string{"SETBIT k 0 1", "SETRANGE k 300 x", "APPEND k \x00"}},
	{"hll", "PFADD k # a# b#", "", []string{"PFADD k other", "SETRANGE k 0 x"}},
	{"list", "RPUSH k # e#", "", []string{"LSET k 0 01", "LSET k -1 x", "RPOP k", "LMOVE k k LEFT RIGHT", "LSET k 0 1e; LSET k 1 1"}},
	{"intset", "SADD k #", "", []string{"SADD k 0", "SREM k 1; SADD k 01", "SREM k 1 2; SADD k -9000 9003"}},
	{"set", "SADD k m#", "", []string{"SREM k m1", "SREM k m1; SADD k x", "ZUNIONSTORE k 1 k WEIGHTS 0"}},
	{"zset", "ZADD k # m#", "", []string{"ZADD k 1.0000000000000002 m1", "ZADD k 2 m1 1 m2", "ZREM k m1; ZADD k 1 x"}},
	{"hash", "HSET k f# v#", "", []string{"HSET k f1 x", "HSET k f1 v2 f2 v1", "HDEL k f1; HSET k x v1", "HDEL k f1; HSET k f 1v1"}},
	{"fields", "HSET k f# v", "HPEXPIREAT k 9000000000000 FIELDS 1 f1", []string{
		"HPERSIST k FIELDS 1 f1", "HPEXPIREAT k 9000000000001 FIELDS 1 f1", "HPERSIST k FIELDS 1 f1; HPEXPIREAT k 9000000000000 FIELDS 1 f2",
	}},
	{"stream", "XADD k # f " + strings.Repeat("v", 130), "XADD k 5000 a 1 b 2; XSETID k 6000 ENTRIESADDED 7000 MAXDELETEDID 4000", []string{
		"XDEL k 2", "XSETID k 6001", "XSETID k 6000-1", "XSETID k 6000 ENTRIESADDED 7001", "XSETID k 6000 MAXDELETEDID 4001",
	}},
	{"entries", "XADD k # f " + strings.Repeat("v", 130), "", []string{
		"XADD k 5000 a 1 | XADD k 5000 a 2", "XADD k 5000 a 1 | XADD k 5000 b 1", "XADD k 5000 a 1 b 2 | XADD k 5000 b 2 a 1",
		"XADD k 5000 a 1; XSETID k 6000 | XADD k 5000-1 a 1; XSETID k 6000",
	}},
	{"groups", "XADD k # f v", "XGROUP CREATE k g 0; XREADGROUP GROUP g c STREAMS k >; XCLAIM k g c 0 1 TIME 5 RETRYCOUNT 1; XACK k g 2;" +
		"XGROUP CREATECONSUMER k g d; XGROUP CREATE k h 1 ENTRIESREAD 1", []string{
		"XGROUP DESTROY k h", "XGROUP DESTROY k h; XGROUP CREATE k i 1 ENTRIESREAD 1",
		"XGROUP SETID k h 2 ENTRIESREAD 1", "XGROUP SETID k h 1 ENTRIESREAD 2",
		"XGROUP DELCONSUMER k g d", "XGROUP DELCONSUMER k g d; XGROUP CREATECONSUMER k g e",
		"XACK k g 1", "XACK k g 1; XCLAIM k g c 0 2 TIME 5 RETRYCOUNT 1 FORCE",
		"XCLAIM k g d 0 1 TIME 5 RETRYCOUNT 1", "XCLAIM k g c 0 1 TIME 6 RETRYCOUNT 1", "XCLAIM k g c 0 1 TIME 5 RETRYCOUNT 2",
	}},
}

// keyChanges apply to every kind of value.
var keyChanges = []string{"DEL k", "MOVE k 1", "PERSIST k", "PEXPIREAT k 9000000000001"}

func requestsOf(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ';' })
}

// buildValues stores a value of each kind under the name of the kind and the suffix.
func buildValues(m *process, suffix string, elements int) {
	const repeat = `for i = 1, ARGV[1] do
		local words = {}
		for word in ARGV[2]:gsub('#', i):gmatch('%S+') do words[#words+1] = word end
		redis.call(unpack(words))
	end`
	for _, kind := range valueKinds {
		doAll(m.t, m.data, []string{"EVAL", repeat, "0", strconv.Itoa(elements), kind.add})
		m.mustAll(requestsOf(kind.complete + ";PEXPIREAT k 9000000000000;RENAME k " + kind.name + suffix)...)
	}
}

// plantChange applies a change to a key at one node. With "a | b", the other nodes get a, and that node gets b.
func plantChange(t *testing.T, all []*process, odd *process, key, change string) {
	usual, own, found := strings.Cut(change, "|")
	if !found {
		usual, own = "", change
	}
	for _, p := range all {
		requests := usual
		if p == odd {
			requests = own
		}
		for _, request := range requestsOf(requests) {
			if err := p.node.Plant(strings.Fields(strings.ReplaceAll(request, " k", " "+key))...); err != nil {
				t.Fatalf("%s: %v", request, err)
			}
		}
	}
}

// plantAll replaces the data by one key for each change, which differs at the node odd.
func (g *restlessGroup) plantAll(odd *process, kinds []valueKind, elements int) []string {
	m := g.all[0]
	m.must("FLUSHALL")
	buildValues(m, "", elements)
	var keys []string
	for _, kind := range kinds {
		for i, change := range slices.Concat(kind.changes, keyChanges) {
			key := fmt.Sprintf("%s-of-%d-change-%d", kind.name, elements, i)
			m.must("COPY " + kind.name + " " + key)
			g.awaitReplicas()
			plantChange(g.t, g.all, odd, key, change)
			keys = append(keys, key)
		}
	}
	return keys
}

func TestComparisonNamesTheKeyOfEveryDifference(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	g := newRestlessGroup(t, rand.New(rand.NewPCG(*comparisonSeed, 0)))
	all, m := g.all, g.all[0]
	expect := func(odd *process, want ...string) {
		t.Helper()
		differing := []string{odd.addr()}
		if odd == m {
			differing = []string{all[1].addr(), all[2].addr()}
		}
		slices.Sort(differing)
		slices.Sort(want)
		if replicas, keys := g.compare(); !slices.Equal(replicas, differing) || !slices.Equal(keys, want) {
			t.Fatalf("%s differ in %q\nwant %s and %q", replicas, keys, differing, want)
		}
	}
	for _, elements := range []int{3, 1100} {
		for _, odd := range all[:2] {
			for kinds := range slices.Chunk(valueKinds, 8) { // a comparison names at most 100 keys
				expect(odd, g.plantAll(odd, kinds, elements)...)
			}
		}
	}
	m.must("FLUSHALL")
	for _, odd := range all[:2] {
		const code = "#!lua name=lib\nredis.register_function('f', function() end)"
		doAll(t, m.data, []string{"FUNCTION", "LOAD", "REPLACE", code})
		g.awaitReplicas()
		if err := odd.node.Plant("FUNCTION", "LOAD", "REPLACE", code+" "); err != nil {
			t.Fatal(err)
		}
		expect(odd, "lib")
	}
}

// In these requests @kind is a key of that kind, @ any key, N a number below 1200, n one below 4, and MS a short time.
var comparedRequests = requestsOf(`SET @string N PX MS;APPEND @string N;SETRANGE @string N x;INCRBYFLOAT N 0.1;GETEX @string PX MS;
	SETRANGE N 3000 x;SET N 1 PX MS;INCR N;GET N;BITOP XOR @string @string @hll;PFADD @hll N N;PFCOUNT @hll;PFMERGE @hll @hll;
	RPUSH @list N N;LPOP @list;LMOVE @list @list LEFT RIGHT;LREM @list 0 N;SORT @intset BY * LIMIT 0 9 GET * STORE @list;
	SADD @intset N N;SADD @set N x;SPOP @set n;SPOP @intset;SUNIONSTORE @set @set @intset;
	ZADD @zset -0 N N N;ZINCRBY @zset 0.1 N;ZPOPMIN @zset;ZREMRANGEBYLEX @zset [1 [2;ZUNIONSTORE @zset 2 @zset @set WEIGHTS -0.3 0;
	HSET @hash N N;HINCRBYFLOAT @fields n 0.1;HPEXPIRE @fields MS FIELDS 2 n n;HSETEX @fields PX MS FIELDS 1 N v;HRANDFIELD @fields;
	XADD @groups MAXLEN ~ N * f N;XADD @stream * n v;XDEL @groups N;XTRIM @stream MINID ~ N;XTRIM @groups MAXLEN N ACKED;
	XGROUP CREATE @groups g 0 MKSTREAM;XREADGROUP GROUP g n COUNT 2 STREAMS @groups >;XREADGROUP GROUP g n COUNT 2 STREAMS @groups 0;
	XREADGROUP GROUP h N COUNT 1 NOACK STREAMS @groups >;XAUTOCLAIM @groups g n MS N COUNT 3;XACKDEL @groups g DELREF IDS 1 N;
	PEXPIRE @ MS;PERSIST @;MOVE N 1;COPY @ N DB 1 REPLACE;RANDOMKEY`)

func randomComparedRequest(random *rand.Rand) []string {
	words := strings.Fields(comparedRequests[random.IntN(len(comparedRequests))])
	for i, word := range words {
		if word == "@" {
			word += valueKinds[random.IntN(len(valueKinds))].name
		}
		if limit := map[string]int{"N": 1200, "n": 4, "MS": 200}[word]; limit > 0 {
			words[i] = strconv.Itoa(random.IntN(limit))
		} else if word[0] == '@' {
			words[i] = word[1:] + strconv.Itoa(random.IntN(4))
		}
	}
	if random.IntN(10) == 0 {
		return append([]string{"EVAL", "redis.set_repl(redis.REPL_NONE) return redis.call(unpack(ARGV))", "0"}, words...)
	}
	return words
}

// sendRandomRequests sends one pipeline. Some requests fail, as for a key that has expired.
func sendRandomRequests(t *testing.T, c *client.Conn, random *rand.Rand) {
	for range 100 {
		c.Send(randomComparedRequest(random)...)
	}
	for _ = c.Flush(t.Context()); c.Pending() > 0 && c.Broken() == nil; {
		_, _ = c.Receive(t.Context())
	}
	if err := c.Broken(); err != nil {
		t.Error(err)
	}
}

// duringRandomRequests sends random requests to p before f, and while f runs.
func duringRandomRequests(p *process, random *rand.Rand, f func()) {
	c, done := p.dial(p.port), make(chan struct{})
	ctx, stop := context.WithCancel(p.t.Context())
	defer func() { stop(); <-done; c.Close() }()
	for range 5 {
		sendRandomRequests(p.t, c, random)
	}
	go func() {
		defer close(done)
		for ctx.Err() == nil && c.Broken() == nil {
			sendRandomRequests(p.t, c, random)
		}
	}()
	f()
}

// encodingFlags returns settings under which a node encodes its values and files in a way of its own.
func encodingFlags(random *rand.Rand) []string {
	flags := []string{"--appendonly", "yes", "--aof-use-rdb-preamble", []string{"yes", "no"}[random.IntN(2)]}
	for name := range strings.FieldsSeq(`hash-max-listpack-entries set-max-intset-entries set-max-listpack-entries
		zset-max-listpack-entries list-max-listpack-size stream-node-max-entries hll-sparse-max-bytes`) {
		flags = append(flags, "--"+name, []string{"1", "30", "200"}[random.IntN(3)])
	}
	return flags
}

// restlessGroup is a group whose nodes restart and change roles.
type restlessGroup struct {
	t      *testing.T
	random *rand.Rand
	all    []*process // the master comes first
	epoch  int
}

func newRestlessGroup(t *testing.T, random *rand.Rand) *restlessGroup {
	g := &restlessGroup{t: t, random: random}
	for range 3 {
		g.all = append(g.all, g.start(t.TempDir(), freeport.Port(t)))
	}
	g.promoteNext()
	return g
}

// start starts a node that repairs nothing, because a repair would hide a difference.
func (g *restlessGroup) start(dir string, port int) *process {
	flags := []string{"--port", strconv.Itoa(port), "--compare-interval", "0", "--repl-diskless-sync-delay", "0"}
	return managedOn(g.t, aof.OS, dir, append(flags, encodingFlags(g.random)...)...)
}

func (g *restlessGroup) changeMaster() {
	g.all[0].group("", fmt.Sprint("DRAIN g ", g.epoch))
	g.awaitReplicas()
	g.promoteNext()
}

func (g *restlessGroup) promoteNext() {
	g.epoch++
	g.all = append(g.all[1:], g.all[0])
	takesOver(g.t, g.all[0], g.epoch, g.all[1:]...)
	g.introduce()
}

// introduce tells the nodes what the sentinels would, and waits until they replicate.
func (g *restlessGroup) introduce() {
	nameNodes(g.all)
	for _, p := range g.all {
		p.group("", fmt.Sprint("FEATURES g ", protocol.Release030Level, " -")) // at a higher level, a standby needs real sentinels
	}
	g.awaitReplicas()
}

func (g *restlessGroup) awaitReplicas() {
	written := g.all[0].offset()
	for _, r := range g.all[1:] {
		testkit.Eventually(g.t, "the replica follows", func() bool { return r.info("master_link_status") == "up" && r.offset() >= written })
	}
}

// restart replaces the last replica by a node with the files in dir.
func (g *restlessGroup) restart(dir string) {
	g.all[2].stop()
	g.all[2] = g.start(dir, g.all[2].port)
	g.all[2].followIn(g.epoch, g.all[0])
	g.introduce()
}

func (g *restlessGroup) restartFromBase() {
	r := g.all[2]
	r.rewritten()
	r.must("BGREWRITEAOF")
	r.rewritten()
	g.restart(r.dir)
}

// rewindMaster ends the master with writes that the next one lacks, and starts it as a replica.
func (g *restlessGroup) rewindMaster() {
	m := g.all[0]
	m.rewritten()
	for _, r := range g.all[1:] {
		r.sealFor(g.epoch + 1)
	}
	before := m.offset()
	m.wire().command("SET unconfirmed " + strings.Repeat("v", 5000))
	testkit.Eventually(g.t, "the master has the write", func() bool { return m.offset() > before+5000 })
	m.stop()
	g.all[0] = g.start(m.dir, m.port)
	g.promoteNext()
}

// compare returns the sorted replicas and keys that differ, in a comparison of all nodes.
func (g *restlessGroup) compare() (replicas, keys []string) {
	m := g.all[0]
	var result protocol.Comparison
	ticket := m.must("HOLDFAST COMPARE START").Text
	testkit.Eventually(g.t, "all nodes are compared", func() bool {
		result = protocol.Comparison{}
		if err := json.Unmarshal([]byte(m.must("HOLDFAST COMPARE "+ticket).Text), &result); err != nil {
			g.t.Fatal(err)
		}
		if len(result.Absent) > 0 || result.Error != "" { // a replica has only just connected, or was starved
			ticket = m.must("HOLDFAST COMPARE START").Text
		}
		return len(result.Equal)+len(result.Differing) == len(g.all)-1
	})
	for _, key := range result.Keys {
		keys = append(keys, string(key.Name))
	}
	slices.Sort(keys)
	slices.Sort(result.Differing)
	return result.Differing, slices.Compact(keys)
}

func (g *restlessGroup) expectEqual(round int) {
	if replicas, keys := g.compare(); len(replicas) > 0 {
		g.t.Fatalf("round %d of -compare.seed %d: false alarm at %s for %q", round, *comparisonSeed, replicas, keys)
	}
}

func TestNoFalseAlarmUnderRandomCommands(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	requests := rand.New(rand.NewPCG(*comparisonSeed, 0))
	g := newRestlessGroup(t, rand.New(rand.NewPCG(*comparisonSeed, 1)))
	underLoad := func(f func()) func() { return func() { duringRandomRequests(g.all[0], requests, f) } }
	events := []func(){
		underLoad(func() { g.restart(g.all[2].dir) }), underLoad(g.restartFromBase), g.rewindMaster,
		underLoad(func() { g.restart(t.TempDir()) }), g.changeMaster,
		func() { g.all[0].must("SWAPDB 0 1") },
		func() {
			m := g.all[0]
			used, _ := strconv.Atoi(m.info("used_memory_dataset"))
			before := m.info("evicted_keys")
			m.must(fmt.Sprint("CONFIG SET maxmemory-policy allkeys-random maxmemory ", used*2/3))
			testkit.Eventually(t, "keys are evicted", func() bool { return m.info("evicted_keys") != before })
		},
	}
	for round := range *comparisons {
		g.all[0].must("CONFIG SET maxmemory 0")
		buildValues(g.all[0], strconv.Itoa(round%4), []int{3, 1100}[round%2])
		events[round%len(events)]()
		underLoad(func() { g.expectEqual(round) })()
	}
}

func TestNoFalseAlarmInAStandby(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	requests := rand.New(rand.NewPCG(*comparisonSeed, 2))
	g := newRestlessGroup(t, rand.New(rand.NewPCG(*comparisonSeed, 3)))
	source := newRestlessGroup(t, g.random).all[0] // a single server would obey redis.set_repl
	buildValues(source, "0", 1100)
	copyServer(g.all, source)
	for round := range max(*comparisons/5, 2) {
		buildValues(source, strconv.Itoa(round%4), []int{3, 1100}[round%2])
		duringRandomRequests(source, requests, func() {
			g.all[0].caughtUpWith(source)
			[]func(){g.restartFromBase, g.changeMaster}[round%2]()
			g.all[0].caughtUpWith(source)
			g.expectEqual(round)
		})
	}
}
