package commands

import (
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
)

// streamGenerator makes requests over few streams, groups and consumers.
type streamGenerator struct {
	*generator
	lastMs int // of the IDs that were added
}

// streamID is one of few IDs, so that requests meet, in a form that suits.
func (g *streamGenerator) streamID() string {
	ms, seq := g.IntN(30), g.IntN(4)
	return g.pick(fmt.Sprintf("%d-%d", ms, seq), fmt.Sprintf("%d-%d", ms, seq), fmt.Sprintf("%d-%d", ms, seq), itoa(ms))
}

// nextID mostly lies after what was added before.
func (g *streamGenerator) nextID() string {
	g.lastMs += g.IntN(3)
	id := fmt.Sprintf("%d-%d", g.lastMs, g.IntN(10))
	return g.pick(id, id, id, itoa(g.lastMs)+"-*", g.streamID(), g.pick("0-0", "0-*", "-", "1-x", "5-3-*", "*-1",
		"18446744073709551615-*", " 7-1", "+9-1", "3-18446744073709551615"))
}

func (g *streamGenerator) streamIDs() string {
	ids := make([]string, 1+g.IntN(4))
	for i := range ids {
		ids[i] = g.streamID()
	}
	if g.IntN(40) == 0 {
		ids[len(ids)-1] = g.pick("x", "-", "1-1-1", "99999999999999999999-1", "")
	}
	return strings.Join(ids, " ")
}

func (g *streamGenerator) streamBound() string {
	return g.pick("-", "+", g.streamID(), g.streamID(), "("+g.streamID(), g.pick("(-", "(+", "(", "x", "$", "(0-0", "(18446744073709551615-18446744073709551615"))
}

func (g *streamGenerator) group() string    { return "g" + itoa(g.IntN(3)) }
func (g *streamGenerator) consumer() string { return "c" + itoa(g.IntN(4)) }

func (g *streamGenerator) streamFields() string {
	fields := []string{"temp 1 hum 2", "temp 5 hum 6", "a b", "1 2 3 4", "x y temp 7", "a"}
	if g.wide {
		fields = append(fields, "long "+strings.Repeat("v", g.IntN(3000)))
	}
	return g.pick(fields...)
}

func (g *streamGenerator) trimming() string {
	return g.pick("", "", "", "MAXLEN "+itoa(g.IntN(8)), "MAXLEN = 5", "MAXLEN ~ "+itoa(g.IntN(8)), "MINID "+g.streamID(), "MINID ~ "+g.streamID(),
		"MAXLEN ~ 2 LIMIT "+itoa(g.IntN(6)), "MINID ~ "+g.streamID()+" LIMIT 3", g.pick("MAXLEN -1", "MAXLEN 5 LIMIT 2", "LIMIT 5", "MAXLEN x",
			"MAXLEN 2 MINID 3", "MINID x", "MAXLEN ~ 5 LIMIT -1", "MAXLEN ~", "LIMIT 0"))
}

func (g *streamGenerator) streamRequest(cat func(...any) []string) []string {
	key, group, consumer := g.key("x"), g.group(), g.consumer()
	count := g.pick("", "", "COUNT "+itoa(g.IntN(5)), "COUNT -1", "COUNT x")
	switch g.IntN(26) {
	case 0, 1, 2, 3, 4, 5:
		return cat("XADD", key, g.pick("", "", "", "NOMKSTREAM"), g.trimming(), g.nextID(), g.streamFields())
	case 6:
		return cat("XTRIM", key, g.trimming())
	case 7:
		return cat("XDEL", key, g.streamIDs())
	case 8:
		return cat(g.pick("XLEN", "XINFO STREAM", "XINFO GROUPS", "TYPE", "OBJECT ENCODING"), key)
	case 9:
		return cat(g.pick("XRANGE", "XREVRANGE"), key, g.streamBound(), g.streamBound(), count)
	case 10:
		return cat("XREAD", count, "STREAMS", key, g.key("x"), g.pick("0", "$", g.streamID(), ">", "-"), g.pick("0", g.streamID(), "$"))
	case 11, 12:
		return cat("XGROUP", g.pick("CREATE", "CREATE", "SETID"), key, group, g.pick("0", "$", g.streamID(), g.streamID(), "-", "x"),
			g.pick("", "MKSTREAM", "ENTRIESREAD "+itoa(g.IntN(9)-2), "MKSTREAM ENTRIESREAD 3", "ENTRIESREAD"))
	case 13:
		return cat("XGROUP", g.pick("CREATECONSUMER", "CREATECONSUMER", "DELCONSUMER"), key, group, consumer)
	case 14:
		if g.IntN(4) == 0 {
			return cat("XGROUP DESTROY", key, group)
		}
		return cat("XSETID", key, g.nextID(), g.pick("", "", "ENTRIESADDED "+itoa(g.IntN(60)-1)+" MAXDELETEDID "+g.streamID(), "ENTRIESADDED 5",
			"MAXDELETEDID "+g.streamID(), "ENTRIESADDED"))
	case 15, 16, 17, 18:
		return cat("XREADGROUP GROUP", group, consumer, count, g.pick("", "", "", "NOACK"), "STREAMS", key, g.pick(">", ">", ">", "0", g.streamID(), "$"))
	case 19:
		return cat("XREADGROUP GROUP", group, consumer, count, "STREAMS", key, g.key("x"), "> >")
	case 20:
		return cat("XACK", key, group, g.streamIDs())
	case 21:
		return cat("XCLAIM", key, group, consumer, g.pick("0", "0", "100000000", "-1", "x"), g.streamIDs(), g.pick("", "", "IDLE 100000000", "TIME 1000", "IDLE x"),
			g.pick("", "", "RETRYCOUNT 7", "RETRYCOUNT -3"), g.pick("", "FORCE"), g.pick("", "JUSTID"), g.pick("", "", "LASTID "+g.streamID(), "LASTID x", "OTHER"))
	case 22:
		return cat("XAUTOCLAIM", key, group, consumer, g.pick("0", "0", "100000000", "x"), g.streamBound(), g.pick("", "COUNT 2", "COUNT 0", "COUNT x"), g.pick("", "JUSTID"))
	case 23:
		return cat("XPENDING", key, group, g.pick("", "", g.streamBound()+" "+g.streamBound()+" 5", "IDLE 100000000 - + 10", "- + 3 "+consumer, "- +", "IDLE 5 - + x"))
	case 24:
		return cat("XINFO CONSUMERS", key, group)
	}
	return cat("XINFO STREAM", key, "FULL", g.pick("", "COUNT 2", "COUNT 0", "COUNT -1", "COUNT x", "COUNT", "OTHER"))
}

// streamReply shows a reply without what depends on the clock and on how the index of
// a stream is built. Redis 7.0 does not know when consumers were active, so where the
// other server does not, that is left out.
func streamReply(t *testing.T, reply []byte, knowsActive bool) string {
	v := parse(t, reply)
	timeless(&v, knowsActive)
	return show(v)
}

func timeless(v *resp.Value, knowsActive bool) {
	var kept []resp.Value
	for i := 0; i < len(v.Elems); i++ {
		e := v.Elems[i]
		if e.Kind == '$' && i+1 < len(v.Elems) && v.Elems[i+1].Kind == ':' {
			switch e.Text {
			case "radix-tree-nodes", "idle":
				i++
				continue
			case "inactive":
				v.Elems[i+1].Int = min(v.Elems[i+1].Int, 0)
				fallthrough
			case "active-time":
				if !knowsActive {
					i++
					continue
				}
			}
		}
		timeless(&e, knowsActive)
		kept = append(kept, e)
	}
	const recent, long = 1_500_000_000_000, 10_000_000
	if v.Kind == ':' && (v.Int > recent || v.Int > long && v.Int < 2*recent) {
		v.Int = recent
	}
	v.Elems = kept
	if n := len(kept); n == 4 && kept[2].Kind == ':' && kept[3].Kind == ':' && kept[2].Int < 60_000 {
		kept[2].Int = 0 // XPENDING's idle time
	}
}

func arityOK(request []string) bool {
	words := make([][]byte, len(request))
	for i, w := range request {
		words[i] = []byte(w)
	}
	return command.Find(words).ArityOK(len(words))
}

// journal reads what a redis-server propagates, from its append-only file.
type journal struct {
	file *os.File
	rest []byte
}

// startJournal has a redis-server write its append-only file.
func startJournal(t *testing.T, redis *realRedis) *journal {
	t.Helper()
	dir := parse(t, redis.do("CONFIG", "GET", "dir")).Elems[1].Text
	redis.do("CONFIG", "SET", "appendfsync", "no")
	redis.do("CONFIG", "SET", "appendonly", "yes")
	testkit.Eventually(t, "redis-server has rewritten its append-only file", func() bool {
		info := resp.ParseInfo(parse(t, redis.do("INFO", "persistence")).Text)
		return info["aof_rewrite_in_progress"] == "0" && info["aof_rewrite_scheduled"] == "0"
	})
	file, err := os.Open(filepath.Join(dir, "appendonlydir", "appendonly.aof.1.incr.aof"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { file.Close() })
	return &journal{file: file}
}

// next returns what was propagated since the last call, a command a line.
func (j *journal) next(t *testing.T) string {
	t.Helper()
	more, err := io.ReadAll(j.file)
	if err != nil {
		t.Fatal(err)
	}
	j.rest = append(j.rest, more...)
	var lines []string
	for len(j.rest) > 0 {
		var whole resp.Replies
		n, err := whole.Next(j.rest)
		if err != nil || n == 0 {
			t.Fatalf("the append-only file holds %q, %v", j.rest, err)
		}
		words := parse(t, j.rest[:n]).Strings()
		if first := words[0]; first != "SELECT" && first != "MULTI" && first != "EXEC" {
			lines = append(lines, strings.Join(words, " "))
		}
		j.rest = j.rest[n:]
	}
	return strings.Join(lines, "; ")
}

// untimed returns what was propagated without the times of deliveries.
func untimed(propagated string) string { return deliveryTime.ReplaceAllString(propagated, "TIME now") }

var deliveryTime = regexp.MustCompile(`TIME 1[5-9]\d{11}\b`)

// readCounter matches the XGROUP SETID that follows the deliveries of XREADGROUP since Redis 7.4.
var readCounter = regexp.MustCompile(`(LASTID [-\d]+); XGROUP SETID [^;]+`)

// withoutRedeliveries drops the XCLAIMs of the pending entries that XREADGROUP has delivered again. Redis
// does not propagate these; sameStreams checks their effect.
func withoutRedeliveries(request []string, propagated string) string {
	if request[0] != "XREADGROUP" {
		return propagated
	}
	streams, readsNew := request[slices.Index(request, "STREAMS")+1:], map[string]bool{}
	for i, key := range streams[:len(streams)/2] {
		readsNew[key] = readsNew[key] || streams[len(streams)/2+i] == ">"
	}
	return strings.Join(slices.DeleteFunc(strings.Split(propagated, "; "), func(effect string) bool {
		return strings.HasPrefix(effect, "XCLAIM ") && !(readsNew[strings.Fields(effect)[1]] && strings.Contains(effect, " RETRYCOUNT 1 "))
	}), "; ")
}

// makeConsumers makes the consumer of a request that Redis 7.0 would make only if there
// is something for it.
func makeConsumers(r *rig, redis *realRedis, request []string) {
	make := func(key, group, consumer string) {
		r.do("XGROUP", "CREATECONSUMER", key, group, consumer)
		redis.do("XGROUP", "CREATECONSUMER", key, group, consumer)
	}
	switch request[0] {
	case "XCLAIM", "XAUTOCLAIM":
		make(request[1], request[2], request[3])
	case "XREADGROUP":
		keys := request[slices.Index(request, "STREAMS")+1:]
		for _, key := range keys[:len(keys)/2] {
			make(key, request[2], request[3])
		}
	}
}

// follow runs what a request is propagated as where a replica would.
func (r *rig) follow(t *testing.T, replica *rig) {
	replica.Now, replica.Replaying = r.Now, true
	run := func(args [][]byte) {
		words := make([]string, len(args))
		for i, a := range args {
			words[i] = string(a)
		}
		if reply := replica.do(words...); len(reply) > 0 && reply[0] == '-' {
			t.Fatalf("the replica answers %q to %q", reply, words)
		}
	}
	if r.Effects().Replace() {
		r.Effects().Each(run)
	} else if r.Dirty() > 0 {
		run(r.Args)
	}
}

// sameStreams compares groups, consumers and what is pending: a digest counts entries.
func sameStreams(t *testing.T, a, b *rig) {
	t.Helper()
	for i := range 4 {
		key := "x" + itoa(i)
		if a.line("TYPE "+key) != "stream" {
			continue
		}
		requests := []string{"XINFO STREAM " + key}
		for _, group := range []string{" g0", " g1", " g2"} {
			requests = append(requests, "XPENDING "+key+group, "XPENDING "+key+group+" - + 1000")
		}
		for _, request := range requests {
			if one, other := a.line(request), b.line(request); one != other {
				t.Fatalf("%s\nmaster  %s\nreplica %s", request, one, other)
			}
		}
		for i, g := range parse(t, a.do("XINFO", "GROUPS", key)).Elems {
			other := parse(t, b.do("XINFO", "GROUPS", key)).Elems[i]
			if one, two := show(g.Elems[7])+show(g.Elems[9]), show(other.Elems[7])+show(other.Elems[9]); one != two {
				t.Fatalf("%s %s is at %s, on the replica at %s", key, show(g.Elems[1]), one, two)
			}
		}
	}
}

// TestStreamsSameAsRedis sends the same random requests to the handlers and to a
// redis-server and compares every reply, and what the requests are propagated as; and
// lets a replica follow by that.
func TestStreamsSameAsRedis(t *testing.T) {
	testkit.Long(t)
	redis := startRedis(t)
	log := startJournal(t, redis)
	knowsActive := strings.Contains(parse(t, redis.do("INFO", "server")).Text, "redis_version:7.2")
	for _, c := range []struct {
		wide    bool
		proto   int
		entries string
	}{{false, 2, "100"}, {true, 3, "100"}, {false, 3, "3"}, {true, 2, "0"}} {
		t.Run(fmt.Sprintf("wide=%v,proto=%d,entries=%s", c.wide, c.proto, c.entries), func(t *testing.T) {
			r, replica := newRig(t), newRig(t)
			r.Proto = c.proto
			limits := r.Store.Space().Limits
			fmt.Sscan(c.entries, &limits.StreamNodeMaxEntries)
			r.Store.SetLimits(limits)
			replica.Store.SetLimits(limits)
			redis.do("FLUSHALL")
			redis.do("CONFIG", "SET", "stream-node-max-entries", c.entries)
			redis.do("HELLO", itoa(c.proto))
			seed := newSeed(t)
			g := &streamGenerator{&generator{rand.New(rand.NewPCG(seed, 1)), c.wide}, 0}
			for i := range few(requests) {
				request := g.streamRequest(split)
				if i%50 == 49 {
					g.lastMs = 0
					request = split(g.pick("DEL", "DEL", "UNLINK"), g.key("x"))
				}
				if i%400 == 0 {
					request = split("SET", g.key("x"), "a-string")
				}
				if !arityOK(request) { // the gate would not let it pass
					continue
				}
				r.now(time.Now())
				if !knowsActive {
					makeConsumers(r, redis, request)
				}
				log.next(t)
				got := streamReply(t, r.do(request...), knowsActive)
				effects := withoutRedeliveries(request, untimed(readCounter.ReplaceAllString(r.propagated(), "$1")))
				r.follow(t, replica)
				want := streamReply(t, redis.do(request...), knowsActive)
				if !knowsActive && strings.Contains(got, "smaller than current max_deleted_entry_id") {
					// Redis 7.0 does not look at this, and may have set the ID.
					redis.do("DEL", request[1])
					r.do("DEL", request[1])
					replica.do("DEL", request[1])
					continue
				}
				if theirs := untimed(log.next(t)); effects != theirs {
					t.Fatalf("request %d of seed %d: %q\npropagated as %.2000s\nthere as      %.2000s", i, seed, request, effects, theirs)
				}
				// Redis 7.0 tells this of an ID that cannot be made, too.
				if got != want && (knowsActive || !strings.Contains(want, "Elements are too large")) {
					t.Fatalf("request %d of seed %d: %q\n got %.2000s\nwant %.2000s", i, seed, request, got, want)
				}
				if i%200 == 199 {
					sum := replica.Store.Digest()
					if !sameDigest(r, redis) || sum != r.Store.Digest() {
						t.Fatalf("request %d of seed %d: the digests differ", i, seed)
					}
					r.Proto = 2
					sameStreams(t, r, replica)
					r.Proto = c.proto
				}
			}
		})
	}
}
