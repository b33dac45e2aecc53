package backend_test

import (
	"fmt"
	"maps"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
)

func (p *process) runID() string { return field(p.must("INFO server").Text, "run_id") }

// counting is the connection of a link that counts its requests.
type counting struct {
	*wire
	sent uint64
	at   [2]uint64 // the last position that the node has sent
}

// counted opens a link that counts its requests.
func (p *process) counted(id string, proto int) *counting {
	p.t.Helper()
	c := &counting{wire: p.wire()}
	if c.command("HOLDFAST HELLO 1 PROXY"); c.next()[0] == '-' {
		p.t.Fatal("the node is not native")
	}
	if proto == 3 {
		c.command("HELLO 3")
		c.next()
	}
	c.command("HOLDFAST LINK " + id)
	if got := c.next(); got != ":4096\r\n" {
		p.t.Fatalf("HOLDFAST LINK is answered %q", got)
	}
	return c
}

// next returns the next reply. On the way it records frames that are no replies.
func (c *counting) next() string {
	c.T.Helper()
	for {
		frame := c.Reply()
		if frame[0] != '>' {
			return frame
		}
		if v, err := resp.Parse([]byte(frame)); err == nil && v.Elems[0].Text == "hfp" {
			c.at = [2]uint64{uint64(v.Elems[1].Int), uint64(v.Elems[2].Int)}
		}
	}
}

// post sends a request and returns its number.
func (c *counting) post(words ...string) (seq uint64) {
	_ = c.SetDeadline(time.Now().Add(patience)) // thousands of requests may take longer together
	c.T.Helper()
	c.Request(words...)
	c.sent++
	return c.sent
}

// ask is post, but also returns the reply.
func (c *counting) ask(words ...string) (seq uint64, reply string) {
	c.T.Helper()
	return c.post(words...), c.next()
}

// position asks for the result of the requests of another link.
func (c *counting) position(id string, after uint64, at [2]uint64, runID string) (from uint64, replies map[uint64]string, known bool) {
	c.T.Helper()
	_, text := c.ask("HOLDFAST", "LINKPOS", id, strconv.FormatUint(after, 10),
		strconv.FormatUint(at[0], 10), strconv.FormatUint(at[1], 10), runID)
	v, err := resp.Parse([]byte(text))
	if err != nil || v.Err() != nil {
		c.T.Fatalf("HOLDFAST LINKPOS is answered %q", text)
	}
	if len(v.Elems) == 0 {
		return 0, nil, false
	}
	replies = map[uint64]string{}
	for i := 1; i < len(v.Elems); i += 2 {
		replies[uint64(v.Elems[i].Int)] = v.Elems[i+1].Text
	}
	return uint64(v.Elems[0].Int), replies, true
}

const gotX = "*2\r\n$1\r\nq\r\n$1\r\nx\r\n"

// A master dies after it has served a blocked client. The next master has the change and the reply.
// It also knows which waiting client was not served.
func TestSuccessorAnswersForAPop(t *testing.T) {
	t.Parallel()
	for name, serve := range map[string]func(m *process, c *counting) (seq uint64){
		"blocked": func(m *process, c *counting) uint64 {
			seq := c.post("BLPOP", "q", "0")
			m.blocked(2)
			m.must("RPUSH q x y")
			return seq
		},
		"at once": func(m *process, c *counting) uint64 {
			m.must("RPUSH q x y")
			return c.post("BLPOP", "q", "0")
		},
		"the second of the link": func(m *process, c *counting) uint64 {
			m.must("RPUSH q a x y")
			c.ask("BLPOP", "q", "0")
			return c.post("BLPOP", "q", "0")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			all := found(t, 2, 1)
			m, b := all[0], all[1]
			c, idle := m.counted("aa", 2), m.counted("bb", 2)
			idle.post("BLPOP", "other", "0")
			m.blocked(1)
			seq := serve(m, c)
			if got := c.next(); got != gotX {
				t.Errorf("it was answered %q", got)
			}
			runID := m.runID()
			replace(t, m, b)
			then := b.counted("cc", 2)
			if _, got, known := then.position("aa", seq-1, c.at, runID); !known || len(got) != 1 || got[seq] != gotX {
				t.Errorf("%v %v", known, got)
			}
			if _, got, known := then.position("bb", 0, idle.at, runID); !known || len(got) != 0 {
				t.Errorf("who waits: %v %v", known, got)
			}
			if got := b.must("LLEN q").Int; got != 1 {
				t.Errorf("%d elements are left, want 1", got)
			}
		})
	}
}

// An XREADGROUP that blocks has already replicated its new consumer. It has no reply yet, so after a failover
// the proxy must be told to send it again.
func TestSuccessorHasNoReplyForABlockedGroupRead(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1)
	m, b := all[0], all[1]
	m.must("XGROUP CREATE s g $ MKSTREAM")
	links := map[string]*counting{"aa": m.counted("aa", 2), "bb": m.counted("bb", 2)}
	links["aa"].post("XREADGROUP", "GROUP", "g", "acking", "BLOCK", "0", "STREAMS", "s", ">")
	links["bb"].post("XREADGROUP", "GROUP", "g", "other", "BLOCK", "0", "NOACK", "STREAMS", "s", ">")
	m.blocked(2)
	m.must("SET confirmed 1") // the replica now has the consumers too
	runID := m.runID()
	replace(t, m, b)
	if got := b.must("XINFO CONSUMERS s g").Elems; len(got) != 2 {
		t.Errorf("the next master has %d consumers, want 2", len(got))
	}
	then := b.counted("cc", 2)
	for id, c := range links {
		if _, got, known := then.position(id, 0, c.at, runID); !known || len(got) != 0 {
			t.Errorf("link %s: known %v, replies %v; want that no request was executed", id, known, got)
		}
	}
}

// A link has one connection. When it opens another, the requests on the old one are neither
// executed nor blocked anymore.
func TestLinkHasOneConnection(t *testing.T) {
	t.Parallel()
	each(t, func(t *testing.T, p *process) {
		first := p.counted("aa", 2)
		first.post("BLPOP", "q", "0")
		p.blocked(1)
		second := p.counted("aa", 2)
		first.ended()
		p.blocked(0)
		p.must("RPUSH q x")
		if _, got := second.ask("BLPOP", "q", "0"); got != gotX {
			t.Errorf("got %q", got)
		}
		w := p.wire()
		w.command("HOLDFAST LINK aa")
		w.Through("after HOLDFAST HELLO 1 PROXY\r\n")
	})
}

// If there are too many links, the node forgets the oldest replies. Long before that it tells waiting
// links, so that it stays known that they were not served.
func TestWaitingLinksAreTold(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	m := found(t, 1, 0)[0]
	m.group("", fmt.Sprintf("PROBE g 1 1 1 %s 3600000", m.fact("g 1 1 1", "nonce")))
	waits, busy := m.counted("waits", 2), m.counted("busy", 2)
	waits.post("BLPOP", "other", "0")
	m.blocked(1)
	begun := waits.at
	for i := range 4096 + 1 {
		_ = busy.SetDeadline(time.Now().Add(patience)) // on a busy machine, all round trips together take longer
		busy.send(fmt.Sprintf("HOLDFAST LINK l%d\r\nINCR n\r\n", i))
		busy.next()
		busy.next()
	}
	_ = waits.SetDeadline(time.Now().Add(patience))
	told := waits.Through(">3\r\n+hfw\r\n:") + waits.Through("\n") + waits.Through("\n")
	var at [2]uint64
	if _, err := fmt.Sscanf(told[strings.Index(told, ">3\r\n+hfw"):], ">3\r\n+hfw\r\n:%d\r\n:%d\r\n", &at[0], &at[1]); err != nil {
		t.Fatal(err)
	}
	if at[0] != begun[0] || at[1] <= begun[1] {
		t.Errorf("it was told %d, and stood at %d", at, begun)
	}
	other := m.counted("other", 2)
	for _, since := range [][2]uint64{at, begun} { // the frame may be lost with the master
		if _, got, known := other.position("waits", 0, since, m.runID()); !known || len(got) != 0 {
			t.Errorf("since %d: %v %v", since, known, got)
		}
	}
}

// A slow script continues when its link is lost, and its reply is kept. Until it has ended, nobody
// knows the result.
func TestSlowScriptOfALostLink(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	m := begin(t, t.TempDir(), "--busy-reply-threshold", "20")
	c, other := m.counted("aa", 2), m.counted("bb", 2)
	const untilSeen = "repeat until redis.call('INFO','errorstats'):find('errorstat_BUSY')" // it cannot end before a client has got BUSY
	slow := fmt.Sprintf("redis.call('SET','from','script') %s for i=1,%d do end return 'done'", untilSeen, longCount)
	runID := m.runID()
	seq := c.post("EVAL", slow, "0")
	testkit.Eventually(t, "it is slow", func() bool {
		v, _ := ask(t, m.data, "GET", "from")
		return strings.HasPrefix(v.Text, "BUSY")
	})
	c.Close()
	testkit.Eventually(t, "the position is known", func() bool {
		_, text := other.ask("HOLDFAST", "LINKPOS", "aa", "0", strconv.FormatUint(c.at[0], 10), strconv.FormatUint(c.at[1], 10), runID)
		if strings.HasPrefix(text, "-BUSY") {
			return false
		}
		v, err := resp.Parse([]byte(text))
		if err != nil || len(v.Elems) != 3 || uint64(v.Elems[1].Int) != seq || v.Elems[2].Text != "$4\r\ndone\r\n" {
			t.Fatalf("the position is %q", text)
		}
		return true
	})
}

// A redis-server that replicates ignores the replies in the stream.
func TestPlainReplicaBesideKeptReplies(t *testing.T) {
	testkit.Slow(t)
	m := begin(t, t.TempDir())
	r := redis(t)
	r.follows(m)
	m.must("RPUSH q x y")
	c := m.counted("aa", 2)
	c.ask("BLPOP", "q", "0")
	c.ask("INCR", "n")
	c.ask("INCRBYFLOAT", "n", "0.5")
	testkit.Eventually(t, "the replica has it", func() bool { return r.must("GET n").Text == "1.5" })
	m.must("SET k v")
	equal(t, m, r)
	r.inSync()
}

// On a link of many clients, nothing is executed after a script that does not end, until the proxy
// has moved the other clients to another link. The count continues with the executed requests.
func TestSharedLinkLeavesASlowScriptBehind(t *testing.T) {
	t.Parallel()
	for _, shared := range []bool{true, false} {
		p := begin(t, t.TempDir(), "--busy-reply-threshold", "20")
		c := p.counted("aa", 2)
		if shared {
			c.ask("HOLDFAST", "LINK", "aa", "SHARED")
		}
		start := c.at
		c.post("EVAL", endless, "0")
		c.post("INCR", "behind")
		p.busy()
		if shared {
			c.Through(">1\r\n+hfs\r\n")
		}
		p.must("SCRIPT KILL")
		if got := c.next(); !strings.HasPrefix(got, "-"+killed) {
			t.Errorf("the script is answered %q", got)
		}
		want := map[uint64]string{2: ":1\r\n"}
		if shared {
			if _, got := c.ask("HOLDFAST", "ALONE"); got != "+OK\r\n" {
				t.Errorf("HOLDFAST ALONE is answered %q", got)
			}
			c.post("INCR", "behind")
			want = map[uint64]string{3: ":1\r\n"}
		}
		if got := c.next(); got != ":1\r\n" {
			t.Errorf("shared %v: INCR is answered %q", shared, got)
		}
		if _, replies, known := p.counted("bb", 2).position("aa", 0, start, p.runID()); !known || !maps.Equal(replies, want) {
			t.Errorf("shared %v: %v, want %v", shared, replies, want)
		}
	}
}

// CLIENT PAUSE holds up a write. The proxy takes the requests of other clients from its link, and the
// write is executed after the pause.
func TestSharedLinkLeavesAPausedWriteBehind(t *testing.T) {
	t.Parallel()
	p := begin(t, t.TempDir())
	c := p.counted("aa", 2)
	c.ask("HOLDFAST", "LINK", "aa", "SHARED")
	p.must("CLIENT PAUSE 600000 WRITE")
	c.post("GET", "n")
	c.post("INCR", "n")
	c.post("INCR", "behind")
	if seen := c.Through(">1\r\n+hfs\r\n"); !strings.Contains(seen, "$-1\r\n") {
		t.Errorf("GET is answered %q", seen)
	}
	p.must("CLIENT UNPAUSE")
	if got := c.next(); got != ":1\r\n" {
		t.Errorf("the paused INCR is answered %q", got)
	}
	if _, got := c.ask("HOLDFAST", "ALONE"); got != "+OK\r\n" {
		t.Errorf("HOLDFAST ALONE is answered %q", got)
	}
	c.post("INCR", "behind")
	if got := c.next(); got != ":1\r\n" {
		t.Errorf("INCR is answered %q", got)
	}
}

func TestWriteCarriesTheReplyOfAPopThatTimedOut(t *testing.T) {
	t.Parallel()
	m := found(t, 2, 1)[0]
	link := m.counted("a", 2)
	link.command("HOLDFAST PIPELINES 0 1-2")
	link.ask("BLPOP", "jobs", "0.001")
	link.ask("SET", "idle", "1")
	if _, got := m.counted("b", 2).ask("HOLDFAST", "LINKPOS", "a", "0", "1", "0", m.runID(), "OVERTAKEN"); !strings.Contains(got, "*-1") {
		t.Errorf("LINKPOS reports %q", got)
	}
}
