package repl

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
)

// manualLoop is an event loop whose turns the test makes.
type manualLoop struct{ readable atomic.Pointer[func()] }

func (l *manualLoop) Watch(_ func(func(int) error) error, readable func()) (stop func()) {
	l.readable.Store(&readable)
	return func() { l.readable.Store(nil) }
}

func (l *manualLoop) watches() bool { return l.readable.Load() != nil }

func (l *manualLoop) turn() {
	if readable := l.readable.Load(); readable != nil {
		(*readable)()
	}
}

// onLoop returns a master, and a replica of it whose acknowledgements the returned loop is to read.
func onLoop(t *testing.T) (*testNode, *rawReplica, *manualLoop) {
	n, loop := newNode(t), new(manualLoop)
	n.stream.Activate()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	conn, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	accepted, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	_ = accepted.(*net.TCPConn).SetWriteBuffer(128 << 10)
	n.feeds.Serve(accepted, nil, Hello{Loop: loop}, Request{ID: n.stream.History().ID, Pos: n.write("set a 0")})
	r := &rawReplica{t, conn, bufio.NewReader(conn)}
	r.wantLine("+CONTINUE")
	testkit.Eventually(t, "the listener delegates", func() bool { r.say("REPLCONF ACK 0"); return loop.watches() })
	return n, r, loop
}

// flush is write on an event loop.
func (n *testNode) flush(line string) uint64 {
	n.stream.Append(0, words(line))
	n.stream.Publish()
	n.feeds.Flush()
	return n.stream.Offset()
}

func TestLoopConfirmsAWriteByItself(t *testing.T) {
	n, r, loop := onLoop(t)
	testkit.Eventually(t, "one flush and one turn confirm a write", func() bool {
		end := n.flush("set a 1")
		sent := n.feeds.Behind() == 0
		r.say(fmt.Sprint("REPLCONF ACK ", end))
		before := n.confirm.Confirmed()
		loop.turn()
		return sent && before < end && n.confirm.Confirmed() == end
	})
}

func TestAcknowledgementsCountWhileTheLoopIsBusy(t *testing.T) {
	n, r, loop := onLoop(t)
	end := n.flush("set a 1")
	ack := encode(fmt.Sprint("REPLCONF ACK ", end))
	_, _ = r.Write(ack[:10])
	loop.turn()
	_, _ = r.Write(ack[10:])
	testkit.Eventually(t, "the goroutine reads the rest", func() bool { return n.confirm.Confirmed() == end && !loop.watches() })
}

func TestWritesLeaveWhileTheLoopIsBusy(t *testing.T) {
	n, r, _ := onLoop(t)
	for _, line := range []string{"set a 1", "set a 2"} {
		n.stream.Append(0, words(line))
		n.stream.Publish()
		n.feeds.ExpectFlush()
		if want := string(encode(line)); r.bytes(len(want)) != want {
			t.Fatalf("the replica did not get %q", line)
		}
	}
}

func TestLoopDisconnectsABrokenReplica(t *testing.T) {
	for name, fail := range map[string]func(*rawReplica){
		"closes":                func(r *rawReplica) { r.Close() },
		"sends a command":       func(r *rawReplica) { r.say("GET a") },
		"acknowledges too much": func(r *rawReplica) { r.say("REPLCONF ACK 99999") },
		"breaks the protocol":   func(r *rawReplica) { _, _ = r.Write([]byte("*x\r\n")) },
	} {
		n, r, loop := onLoop(t)
		fail(r)
		testkit.Eventually(t, "the end of a replica that "+name, func() bool { loop.turn(); return !n.feeds.Any() })
		if loop.watches() || n.confirm.Reached() != 0 {
			t.Errorf("a replica that %s: watched %v, confirmed %d", name, loop.watches(), n.confirm.Reached())
		}
	}
}

// The loop and the goroutine take turns as the replica stalls and catches up.
func TestFlushKeepsTheOrderAndNeverWaits(t *testing.T) {
	n, r, _ := onLoop(t)
	for _, size := range []int{999, 20000, maxFlush - 50, maxFlush, 300_000, 5000} {
		var want []byte
		for i := 0; len(want) < 1<<20; i++ {
			line := fmt.Sprint("set ", i, " ", strings.Repeat(string(rune('a'+i%26)), size))
			n.flush(line)
			want = append(want, encode(line)...)
		}
		if r.bytes(len(want)) != string(want) {
			t.Fatalf("the stream of %d-byte values arrived changed", size)
		}
	}
}

func TestLoopSendsALargeValueByItself(t *testing.T) {
	n, r, _ := onLoop(t)
	f, line := n.feeds.all()[0], "set a "+strings.Repeat("x", 100_000)
	f.sending.Lock() // keeps the goroutine from sending
	from := n.stream.Offset()
	n.stream.Append(0, words(line))
	n.stream.Publish()
	if f.flush(maxFlush); f.reader.Load().Pos() != from {
		t.Error("the loop sent more than the replica's share")
	}
	if f.flush(maxPlainFlush); f.reader.Load().Pos() == from {
		t.Error("the loop sent nothing")
	}
	f.sending.Unlock()
	n.stream.Wake()
	if want := string(encode(line)); r.bytes(len(want)) != want {
		t.Error("the value arrived changed")
	}
}
