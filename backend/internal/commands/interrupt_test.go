package commands

import (
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"holdfast/backend/command"
)

// manyElements is the size of each value, and the number of arguments that "…" stands for.
const manyElements = 2000

// longReads has requests whose work grows with the data or with the request. A word that ends in "…" is repeated.
var longReads = []string{
	"KEYS *", "KEYS nothing*", "EXISTS k1…", "TOUCH k1…", "MGET k1…", "LCS text text", "LCS text text IDX", "PFCOUNT hll…",
	"BITFIELD text GET,u8,0…", "BITFIELD_RO text GET,u8,0…",
	"DUMP set", "DUMP hash", "DUMP zset", "DUMP stream",
	"LRANGE list 0 -1", "SORT list", "SORT_RO list BY k* GET k*", "SORT set ALPHA LIMIT 0 1", "SORT zset BY nosort",
	"HGETALL hash", "HKEYS hash", "HVALS hash", "HMGET hash 1…", "HRANDFIELD hash -2000", "HRANDFIELD hash 2000",
	"HTTL hash FIELDS 2000 1…", "HPTTL hash FIELDS 2000 1…", "HEXPIRETIME hash FIELDS 2000 1…", "HPEXPIRETIME hash FIELDS 2000 1…",
	"SMEMBERS set", "SMISMEMBER set 1…", "SRANDMEMBER set -2000", "SRANDMEMBER set 600", "SRANDMEMBER set 1500",
	"SINTER set", "SINTER one set…", "SINTERCARD 2001 one set…", "SUNION set one", "SDIFF set one", "SDIFF one none…", "SDIFF set one…",
	"ZRANGE zset 0 -1", "ZREVRANGE zset 0 -1 WITHSCORES", "ZRANGEBYSCORE zset -inf +inf", "ZREVRANGEBYSCORE zset +inf -inf",
	"ZRANGEBYLEX zset - +", "ZREVRANGEBYLEX zset + -", "ZMSCORE zset 1…", "ZRANDMEMBER zset -2000", "ZRANDMEMBER zset 2000",
	"ZUNION 2 zset set", "ZINTER 2 zset set", "ZINTER 2001 one zset…", "ZINTERCARD 2 zset set", "ZDIFF 2 zset one", "ZDIFF 2001 one none…",
	"GEOPOS geo 1…", "GEOHASH geo 1…", "GEOSEARCH geo FROMMEMBER 1 BYRADIUS 999 km ASC COUNT 1",
	"GEORADIUS geo 1 1 999 km", "GEORADIUS_RO geo 1 1 999 km", "GEORADIUSBYMEMBER geo 1 999 km", "GEORADIUSBYMEMBER_RO geo 1 999 km",
	"XRANGE stream - +", "XREVRANGE stream + -", "XREAD STREAMS stream 0", "XPENDING stream g", "XPENDING stream g IDLE 9 - + 9999",
	"XINFO STREAM stream FULL COUNT 0", "XINFO CONSUMERS stream g", "XINFO GROUPS stream",
	"KEYS *" + strings.Repeat("a", 100) + "b", "HSCAN long 0 MATCH *" + strings.Repeat("a", 100) + "b",
}

// longScans work in steps, and are asked whether to end only between two steps.
var longScans = []string{"SCAN 0 COUNT 99999", "HSCAN hash 0 COUNT 99999", "SSCAN set 0 COUNT 99999", "ZSCAN zset 0 COUNT 99999", "LPOS list nothing"}

// shortReads take a constant or logarithmic time, or make one pass over a string, whose size is limited.
const shortReads = `digest get getrange strlen substr bitcount bitpos getbit lindex llen hexists hget hlen hstrlen scard sismember
	zcard zcount zlexcount zrank zrevrank zscore xlen geodist dbsize expiretime pexpiretime pttl ttl type randomkey
	object|encoding object|freq object|idletime object|refcount`

// longWrites share their loops with reads.
var longWrites = []string{
	"SORT list STORE to", "SINTERSTORE to set set", "SUNIONSTORE to set one", "SDIFFSTORE to set one", "PFMERGE to hll…",
	"ZUNIONSTORE to 2 zset set", "ZINTERSTORE to 2 zset set", "ZDIFFSTORE to 2 zset one", "GEORADIUS geo 1 1 999 km STORE to",
	"GEOSEARCHSTORE to geo FROMMEMBER 1 BYRADIUS 999 km", "SPOP set 2000", "XREADGROUP GROUP g c COUNT 2000 STREAMS stream 0",
}

func filledRig(t *testing.T) *rig {
	r := newRig(t)
	r.do("SET", "text", strings.Repeat("ab", manyElements/2))
	r.do("SET", strings.Repeat("a", manyElements), "1")
	r.do("HSET", "long", strings.Repeat("a", manyElements), "1")
	r.line("PFADD hll a")
	r.line("SADD one 1")
	r.line("XGROUP CREATE stream g 0 MKSTREAM")
	for i := range manyElements {
		for _, line := range []string{"SET k# #", "RPUSH list #", "HSET hash # #", "SADD set #", "ZADD zset 0 #", "GEOADD geo 1.# 1 #",
			"XADD stream * f #", "XREADGROUP GROUP g c# STREAMS stream >", "XGROUP CREATE stream g# 0"} {
			r.do(words(strings.ReplaceAll(line, "#", strconv.Itoa(i)))...)
		}
	}
	return r
}

func expand(line string) (all []string) {
	for _, word := range words(line) {
		if repeated, ok := strings.CutSuffix(word, "…"); ok {
			all = append(all, slices.Repeat(strings.Split(repeated, ","), manyElements)...)
		} else {
			all = append(all, word)
		}
	}
	return all
}

// runUntil runs an overdue request, and ends it at the given check. It returns the number of checks.
func (r *rig) runUntil(line string, last int) (checks int) {
	r.TimeLimit = &TimeLimit{Overdue: new(atomic.Bool), Enforce: func(bool) string {
		if checks++; checks == last {
			return "ERR ended"
		}
		return ""
	}}
	r.TimeLimit.Overdue.Store(true)
	r.do(expand(line)...)
	return checks
}

// wantEnded interrupts a read at its first, a middle and its last check.
func (r *rig) wantEnded(line string, leastChecks int) {
	r.t.Helper()
	checks := r.runUntil(line, 0)
	whole, used := len(r.Out), r.Store.UsedMemory()
	if checks < leastChecks || r.Out[0] == '-' {
		r.t.Errorf("%.60s: %d checks for an interruption, and the reply %.60q", line, checks, r.Out)
	}
	last := checks
	if strings.Contains(line, "RAND") { // the number of checks varies
		last = leastChecks
	}
	for _, at := range []int{1, (last + 1) / 2, last} {
		r.runUntil(line, at)
		if at == 1 && leastChecks > 1 && len(r.Out) > whole/2+500 {
			r.t.Errorf("%.60s has built %d of %d bytes although it was interrupted at once", line, len(r.Out), whole)
		}
		if r.RefuseReply(0); !r.WasInterrupted() || string(r.Out) != "-ERR ended\r\n" {
			r.t.Errorf("%.60s, interrupted at check %d of %d: %.60q", line, at, checks, r.Out)
		}
	}
	if r.Store.UsedMemory() > used {
		r.t.Errorf("%.60s has leaked %d bytes", line, r.Store.UsedMemory()-used)
	}
}

func TestLongReadsCanBeInterrupted(t *testing.T) {
	r := filledRig(t)
	digest := r.Store.Digest()
	for _, line := range longReads {
		r.wantEnded(line, manyElements/4)
	}
	if r.Store.Digest() != digest {
		t.Error("the reads have changed the data")
	}
	for i := range 2 * manyElements { // more than one step of a scan
		for _, line := range []string{"SET more# 1", "HSET hash more# 1", "SADD set more#", "ZADD zset 0 more#"} {
			r.line(strings.ReplaceAll(line, "#", strconv.Itoa(i)))
		}
	}
	for _, line := range longScans {
		r.wantEnded(line, 1)
	}
}

func TestWritesAreNotInterrupted(t *testing.T) {
	limited, free := filledRig(t), filledRig(t)
	for _, line := range longWrites {
		limited.runUntil(line, 1)
		free.do(expand(line)...)
		if limited.WasInterrupted() || limited.Store.Digest() != free.Store.Digest() {
			t.Errorf("%s has another result if it is overdue", line)
		}
	}
}

func TestReplayedReadsAreNotInterrupted(t *testing.T) {
	r := newRig(t)
	r.line("SET k v")
	r.Replaying = true
	if r.runUntil("KEYS *", 1); r.WasInterrupted() {
		t.Error("a read of a replayed script was interrupted")
	}
}

// A new read must be added to one of the tables.
func TestEveryReadIsShortOrCanBeInterrupted(t *testing.T) {
	known := strings.Fields(shortReads)
	for _, line := range slices.Concat(longReads, longScans) {
		w := words(strings.ToLower(line))
		known = append(known, w[0], w[0]+"|"+w[1])
	}
	for _, row := range Rows() {
		if command.Named(row.Name).Has(command.ReadOnly) && !slices.Contains(known, row.Name) {
			t.Errorf("%s is in no table", row.Name)
		}
	}
}

// LPOS searches a long list in steps.
func TestLposAcrossSteps(t *testing.T) {
	r := newRig(t)
	for range 3 {
		r.do(append([]string{"RPUSH", "l", "x"}, slices.Repeat([]string{"-"}, 1<<18-1)...)...)
	}
	for line, want := range map[string]string{
		"LPOS l x COUNT 0":                       "[:0 :262144 :524288]",
		"LPOS l x COUNT 2":                       "[:0 :262144]",
		"LPOS l x RANK 3":                        ":524288",
		"LPOS l x RANK -1 COUNT 0":               "[:524288 :262144 :0]",
		"LPOS l x COUNT 0 MAXLEN 262145":         "[:0 :262144]",
		"LPOS l x RANK -1 COUNT 0 MAXLEN 524287": "[:524288]",
	} {
		if got := r.line(line); got != want {
			t.Errorf("%s: %s, want %s", line, got, want)
		}
	}
}
