package engine

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/bufpool"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/election/topology"
)

// labelled returns a value of that size, every piece of which shows whose it is.
func labelled(owner, size int) string {
	label := fmt.Sprintf("<%d:%d>", owner, size)
	return strings.Repeat(label, size/len(label)+1)[:size]
}

func TestRecycledBuffersKeepValuesApart(t *testing.T) {
	t.Parallel()
	_, addr := startProxy(t, "--master", redistest.Start(t).Addr)
	sizes := []int{1_000_000, 1, directReply, readSize - 30, readSize, 300_000, 40_000, 300_001, 9}
	for owner := range 4 {
		t.Run(itoa(owner), func(t *testing.T) {
			t.Parallel()
			c, key := connect(t, addr), itoa(owner)
			var want, list []string
			for i := range sizes {
				value := labelled(owner, sizes[(i+owner)%len(sizes)])
				for _, request := range [][]string{{"SET", key, value}, {"GET", key}, {"MULTI"}, {"RPUSH", "l" + key, value}, {"EXEC"}} {
					c.Send(request...)
				}
				list, want = append(list, value), append(want, "OK", value, "OK", "QUEUED", fmt.Sprintf("[%d]", i+1))
			}
			c.Send("LRANGE", "l"+key, "0", "-1")
			for i, w := range append(want, fmt.Sprint(list)) {
				if got := c.receive(); got != w {
					t.Fatalf("reply %d: got %d bytes, %.40q; want %d, %.40q", i, len(got), got, len(w), w)
				}
			}
		})
	}
}

func TestLargeCollectionIsNotCopiedAsItGrows(t *testing.T) {
	_, addr := startProxy(t, "--master", redistest.Start(t).Addr, "--event-loops", "1")
	const elements = 8 * piecesFrom / 10_000
	value := labelled(0, 10_000)
	request := resp.AppendCommand([]byte("INCR n\r\n"), "EVAL", "local t = {} for i = 1, ARGV[2] do t[i] = ARGV[1] end return t", "0", value, itoa(elements))
	want := fmt.Appendf(nil, ":1\r\n*%d\r\n%s+PONG\r\n:2\r\n", elements, bytes.Repeat(resp.AppendBulkString(nil, value), elements))
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(patience))
	got := make([]byte, len(want))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	fmt.Fprintf(c, "%sPING\r\nINCR n\r\n", request)
	if n, err := io.ReadFull(c, got); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("got %d bytes, %.40q, %v", n, got, err)
	}
	runtime.ReadMemStats(&after)
	if allocated := int(after.TotalAlloc - before.TotalAlloc); allocated > 2*len(want) {
		t.Errorf("%d bytes were allocated for a reply of %d", allocated, len(want))
	}
}

func TestLargeValuesTakeNoFreshMemory(t *testing.T) {
	const size, rounds = 1_000_000, 16
	_, addr := startProxy(t, "--master", redistest.Start(t).Addr)
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(patience))
	request, want := resp.AppendCommand(nil, "EVAL", "return ARGV[1]", "0", labelled(0, size)), resp.AppendBulkString(nil, labelled(0, size))
	got := make([]byte, len(want))
	bufpool.Drain() // earlier tests may have filled it with other sizes
	var before, after runtime.MemStats
	for round := -2; round < rounds; round++ { // the first ones fill the pool
		if round == 0 {
			runtime.ReadMemStats(&before)
		}
		if _, err := c.Write(request); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(c, got); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("got %.40q, %v", got, err)
		}
	}
	runtime.ReadMemStats(&after)
	if each := (after.TotalAlloc - before.TotalAlloc) / rounds; each > size/2 {
		t.Errorf("%d bytes allocated for each round trip of %d", each, size)
	}
}

func TestMasterDiesInTheMiddleOfALargeReply(t *testing.T) {
	t.Parallel()
	g := startGroup(t, "--read-policy", "master")
	c, stored, next := connect(t, g.addr), labelled(1, 500_000), labelled(2, 500_000)
	c.want("OK", "SET", "k", stored)
	g.b.set(func() { g.b.data["k"], g.b.knowsAll = stored, true })
	g.a.set(func() { g.a.truncates = true })
	c.Send("GET", "k")
	c.Send("SET", "next", next)
	c.flush()
	testkit.Eventually(t, "sent", func() bool { return len(g.a.lines("SET")) == 2 })
	g.s.say(1, topology.Failover, g.a, g.b)
	g.a.kill()
	g.promote()
	c.Send("GET", "next")
	for i, want := range []string{stored, "OK", next} {
		if got := c.receive(); got != want {
			t.Errorf("reply %d: got %d bytes, %.80q", i, len(got), got)
		}
	}
}
