package backend_test

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"runtime"
	"slices"
	"strings"
	"testing"

	"holdfast/backend/netio/bufpool"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
)

// noise returns a value that differs from all others at almost every offset.
func noise(size int) string {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(size), byte(size >> 8), byte(size >> 16)}).Read(b)
	return string(b)
}

func asBulk(value string) string { return string(resp.AppendBulkString(nil, value)) }

func asRequest(words ...string) string { return string(resp.AppendCommand(nil, words...)) }

// Replies that are sent from the store keep their place and content among all others, whether they
// leave at once or wait for a replica.
func TestLargeRepliesInPipelines(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for _, p := range []*process{begin(t, t.TempDir()), found(t, 2, 1)[0]} {
		w := p.wire()
		for _, size := range []int{16<<10 - 1, 16 << 10, 40_000, 70_000, 300_000, 1<<20 + 1} {
			v := noise(size)
			old, many := asBulk(v), 1+(1<<20)/size
			for _, c := range []struct{ requests, replies string }{
				{"GET k;PING;GET k", old + "+PONG\r\n" + old},
				{"MGET" + strings.Repeat(" k none", many), fmt.Sprintf("*%d\r\n", 2*many) + strings.Repeat(old+"$-1\r\n", many)},
				{"GET k;SETRANGE k 0 abc;GET k", old + fmt.Sprintf(":%d\r\n", size) + asBulk("abc"+v[3:])},
				{"MULTI;GET k;GET k;FLUSHALL;EXEC", "+OK\r\n" + strings.Repeat("+QUEUED\r\n", 3) + "*3\r\n" + old + old + "+OK\r\n"},
				{"HGET h f;HSET h f x;HMGET h f", old + ":0\r\n*1\r\n" + asBulk("x")},
				{"GET k;CLIENT REPLY SKIP;GET k;GETDEL k;GET k", old + old + "$-1\r\n"},
			} {
				w.send(asRequest("SET", "k", v, "EX", "1000") + asRequest("HMSET", "h", "f", v))
				w.expect("+OK\r\n+OK\r\n")
				w.command(strings.Split(c.requests, ";")...)
				w.expect(c.replies)
			}
		}
	}
}

func TestSlowReaderGetsTheValueItAskedFor(t *testing.T) {
	t.Parallel()
	p := begin(t, t.TempDir())
	writer, reader, v := p.wire(), p.wire(), noise(500_000)
	_ = reader.Conn.(*net.TCPConn).SetReadBuffer(256 << 10)
	writer.send(asRequest("SET", "k", v))
	writer.expect("+OK\r\n")
	reader.command("MGET" + strings.Repeat(" k", 24))
	reader.expect("*24\r\n")
	writer.send(asRequest("SET", "k", noise(500_001)) + asRequest("SET", "other", noise(500_002)) + "FLUSHALL\r\n")
	writer.expect("+OK\r\n+OK\r\n+OK\r\n")
	for range 24 {
		reader.expect(asBulk(v))
	}
}

// A link gets a position frame before the reply, and the reply cache gets the whole reply.
func TestLargeRepliesOnALink(t *testing.T) {
	t.Parallel()
	m := found(t, 1, 0)[0]
	m.group("", fmt.Sprintf("PROBE g 1 1 1 %s 3600000", m.fact("g 1 1 1", "nonce")))
	c, v := m.counted("aa", 2), strings.Repeat("0123456789", 3000)
	begun := c.at
	m.must("SET k " + v)
	_, read := c.ask("GET", "k")
	seq, deleted := c.ask("GETDEL", "k")
	_, cached, _ := m.counted("bb", 2).position("aa", 0, begun, m.runID())
	for i, got := range []string{read, deleted, cached[seq]} {
		if got != asBulk(v) {
			t.Errorf("reply %d has %d bytes: %.40q", i, len(got), got)
		}
	}
}

// The test is not parallel, because it counts the allocations of the whole process.
func TestLargeValuesNeedNoNewBuffers(t *testing.T) {
	const size = 300_000
	bufpool.Drain() // earlier tests may have filled it with other sizes
	p := begin(t, t.TempDir())
	p.keepPipelinesWhole() // the input that a batch leaves behind needs a buffer
	w, v := p.wire(), noise(size)
	for _, c := range []struct{ requests, replies string }{
		{asRequest("SET", "k", v), "+OK\r\n"},
		{asRequest("SETEX", "k", "1000", v), "+OK\r\n"},
		{"MULTI\r\n" + asRequest("SET", "k", v) + "EXEC\r\n", "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n"},
		{"GET k\r\n", asBulk(v)},
		{asRequest("HMSET", "h", "f", v) + "HVALS h\r\n", "+OK\r\n*1\r\n" + asBulk(v)},
		{asRequest("RPUSH", "l", v, v) + "LPOP l 2\r\n", ":2\r\n*2\r\n" + asBulk(v) + asBulk(v)},
	} {
		requests, got := []byte(c.requests), make([]byte, len(c.replies))
		var allocated []uint64
		for range 9 {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, _ = w.Write(requests)
			if _, err := io.ReadFull(w, got); err != nil || string(got) != c.replies {
				t.Fatalf("%.30q: got %.40q (%v)", requests, got, err)
			}
			runtime.ReadMemStats(&after)
			allocated = append(allocated, after.TotalAlloc-before.TotalAlloc)
		}
		if slices.Sort(allocated); allocated[len(allocated)/2] > size/10 {
			t.Errorf("%.30q allocates %d bytes", requests, allocated)
		}
	}
}
