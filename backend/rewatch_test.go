package backend_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
)

// mark sends a request on a link that watches keys, and returns the mark before its reply.
func (c *counting) mark(words ...string) protocol.WatchMark {
	c.post(words...)
	return c.nextMark()
}

func (c *counting) nextMark() protocol.WatchMark {
	c.T.Helper()
	for frame := c.Reply(); frame[0] == '>'; frame = c.Reply() {
		if f := protocol.ParseFrame([]byte(frame)); f.Kind == protocol.WatchReport {
			c.next()
			return protocol.WatchMark{Position: f.Position, StreamID: string(f.Text)}
		}
	}
	c.T.Fatal("the reply has no mark")
	return protocol.WatchMark{}
}

func (c *counting) rewatches(m protocol.WatchMark, keys ...string) bool {
	_, reply := c.ask(append(m.RewatchArgs(), keys...)...)
	return reply == "+OK\r\n"
}

// For every write of the command table, and every word of it as a key, the stream must agree with a live WATCH.
func TestRewatchAgreesWithLiveWatch(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	const more = `RPUSH l 2 1 | SORT l STORE a STORE b | SORT l BY store GET store STORE c | COPY l l DB 1 | COPY l db DB 0 REPLACE DB 1
		GEOADD g 1 1 p | GEORADIUS g 1 1 1 km STORE d STOREDIST e | PFADD h a | PFCOUNT h | SET 1 v | SWAPDB 0 1 | SET sync v | FLUSHDB sync
		SET sync v | FLUSHALL sync | XGROUP CREATE new g $ MKSTREAM | EVAL redis.call('select',1)redis.call('set',ARGV[1],1) 0 unnamed`
	// These may count for a key that they have left alone.
	cautious := strings.Fields("DEL FLUSHDB FLUSHALL SWAPDB SINTERSTORE XGROUP XREADGROUP XACK XCLAIM XAUTOCLAIM XACKDEL XSETID PFDEBUG")
	m := found(t, 2, 1)[0]
	writer, prover := m.counted("aa", 2), m.counted("bb", 2)
	var live []*counting
	for i := range 30 {
		live = append(live, m.counted("c"+strconv.Itoa(i), 2))
		live[i].ask("SELECT", strconv.Itoa(i%2))
	}
	for _, line := range strings.FieldsFunc(everyWrite+more, func(r rune) bool { return r == '|' || r == '\n' }) {
		words := wordsOfWrite(line)
		keys := words[1:]
		var marks []protocol.WatchMark
		for i := range 2 * len(keys) {
			marks = append(marks, live[i].mark("WATCH", keys[i/2]))
		}
		writer.ask(words...)
		for i, mark := range marks {
			intact := live[i].mark("PING") != protocol.WatchMark{} || words[0] == "LTRIM" // this one trims nothing, which only a live WATCH counts
			live[i].ask("UNWATCH")
			if proven := prover.rewatches(mark, strconv.Itoa(i%2), keys[i/2]); proven != intact && (proven || !slices.Contains(cautious, words[0])) {
				t.Errorf("%s: %q in database %d: untouched is %v, proven is %v", line, keys[i/2], i%2, intact, proven)
			}
		}
	}
}

// The next master may lack another client's unconfirmed write, so the mark stays before it.
func TestMarkIsConfirmed(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1)
	m, b := all[0], all[1]
	c := m.counted("aa", 2)
	b.group("", "SEAL g 2")
	m.wrote("SET other v")
	mark := c.mark("WATCH", "k")
	if replace(t, m, b); !b.counted("bb", 2).rewatches(mark, "0", "k") {
		t.Errorf("the next master refuses %v", mark)
	}
}

func TestUnconfirmedPromotionKeepsTheMark(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1)
	m, b := all[0], all[1]
	m.must("SET other v")
	c := m.counted("aa", 2)
	c.mark("WATCH", "k")
	m.group("", "SEAL g 2")
	holder := b.group("", "SEAL g 2").Pairs()["incarnation"].Text
	m.group("", "PROMOTE g 2 "+m.fact("g 1 2 0", "run-id")+" 2 1 "+holder)
	c.post("PING")
	for frame := c.Reply(); frame[0] == '>'; frame = c.Reply() {
		if protocol.ParseFrame([]byte(frame)).Kind == protocol.WatchReport {
			t.Errorf("the link got the mark %q", frame)
		}
	}
}

func TestRewatchNeedsAProof(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	all := found(t, 2, 1, "--enable-debug-command", "yes", "--repl-backlog-size", "16mb")
	m, b := all[0], all[1]
	m.must("DEBUG SET-ACTIVE-EXPIRE 0")
	b.must("DEBUG SET-ACTIVE-EXPIRE 0")
	m.must("ACL SETUSER app on nopass ~app:* +watch")
	m.must("SET brief v PX 1")
	old := m.counted("aa", 2)
	mark := old.mark("WATCH", "k", "queue")
	old.post("BLPOP", "queue", "0")
	testkit.Eventually(t, "the link is blocked", func() bool { return m.info("blocked_clients") == "1" })
	m.must("RPUSH queue job")
	if got := old.nextMark(); got != (protocol.WatchMark{}) {
		t.Errorf("a served client got the mark %v", got)
	}
	replace(t, m, b)

	c, app := b.counted("bb", 2), b.counted("cc", 2)
	app.ask("AUTH", "app", "any")
	if !c.rewatches(mark, "0", "k") || !app.rewatches(mark, "0", "app:k") {
		t.Fatal("an untouched key is refused")
	}
	testkit.Eventually(t, "the expired key is refused", func() bool { return !c.rewatches(mark, "0", "brief") })
	refused := func(what string, c *counting, m protocol.WatchMark, keys ...string) {
		if c.rewatches(m, keys...) {
			t.Errorf("%s is accepted", what)
		}
	}
	foreign, lost := mark, mark
	foreign.StreamID, lost.Offset = strings.Repeat("f", 40), c.at[1]
	refused("another history", c, foreign, "0", "k")
	refused("a position that the failover has lost", c, lost, "0", "k")
	refused("a key that was pushed and popped", c, mark, "0", "k", "0", "queue")
	refused("a forbidden key", app, mark, "0", "k")
	refused("a missing database", c, mark, "99", "k")
	refused("a database without a key", c, mark, "0", "k", "0")
	c.ask("SET", "large", strings.Repeat("x", 9<<20))
	refused("a long stream", c, mark, "0", "k")
	mark = c.mark("WATCH", "key:0")
	b.must("DEBUG POPULATE 1")
	refused("a change outside the stream", c, mark, "0", "key:0")
}

// The first watchers of a crowd run their transactions while the others are still reconnecting.
func TestRewatchOutlastsTheBacklog(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	m := found(t, 1, 0, "--repl-backlog-size", "64kb")[0]
	m.group("", "PROBE g 1 1 1 "+m.fact("g 1 1 1", "nonce")+" 3600000")
	c := m.counted("aa", 2)
	c.ask("SET", "k", "v")
	mark := c.mark("WATCH", "k", "changed")
	c.ask("SET", "changed", "v")
	for i := range 40 {
		if !c.rewatches(mark, "0", "k") {
			t.Fatalf("the mark is refused after %d writes", i)
		}
		c.ask("SET", "other", strings.Repeat("x", 16<<10))
	}
	if c.rewatches(mark, "0", "changed") {
		t.Error("a change that has left the backlog is forgotten")
	}
}

// A proxy that has not learned of the failover would otherwise be told that its keys have changed.
func TestFullResyncClosesAWatchingLink(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1)
	m, b := all[0], all[1]
	mark := m.counted("aa", 2).mark("WATCH", "k")
	takesOver(t, b, 2, m)
	watching := func() bool { return m.info("watching_clients") == "1" }
	if !watching() {
		t.Fatal("the link has ended before the full resync")
	}
	m.mustAll("DEBUG CHANGE-REPL-ID", "CLIENT KILL TYPE master")
	testkit.Eventually(t, "the link is closed", func() bool { return !watching() })
	if !b.counted("bb", 2).rewatches(mark, "0", "k") {
		t.Error("the next master refuses the mark")
	}
}
