package charttest

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/textproto"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// A connection sends inline commands whose replies have one line. It never retries, so it hides no error.
type connection struct {
	socket net.Conn
	text   *textproto.Conn
}

func dial(e *endpoint) (*connection, error) {
	socket, err := net.DialTimeout("tcp", e.address, time.Second)
	if err != nil {
		return nil, err
	}
	if e.tls {
		socket = tls.Client(socket, &tls.Config{InsecureSkipVerify: true})
	}
	c := &connection{socket, textproto.NewConn(socket)}
	if reply, err := c.do("AUTH " + e.password); reply != "+OK" {
		socket.Close()
		return nil, fmt.Errorf("AUTH: %q, %v", reply, err)
	}
	return c, nil
}

func (c *connection) do(command string) (string, error) {
	c.socket.SetDeadline(time.Now().Add(30 * time.Second))
	if err := c.text.PrintfLine("%s", command); err != nil {
		return "", err
	}
	return c.text.ReadLine()
}

// A load writes a new key every few milliseconds through a release's endpoint.
type load struct {
	release  *release
	stop     func()
	progress atomic.Int64 // length of acked

	// The writing goroutine owns these fields until stop returns.
	sent        int
	acked       []string
	refusals    []string
	disconnects int
	longestWait time.Duration
}

func startLoad(r *release) *load {
	ctx, cancel := context.WithCancel(context.Background())
	var writer sync.WaitGroup
	l := &load{release: r, stop: func() { cancel(); writer.Wait() }}
	writer.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			if e := r.endpoint.Load(); e != nil {
				l.write(ctx, e)
			}
		}
	})
	r.cluster.t.Cleanup(l.stop)
	l.awaitProgress()
	return l
}

// write uses one connection until it breaks.
func (l *load) write(ctx context.Context, e *endpoint) {
	c, err := dial(e)
	if err != nil {
		l.disconnects++
		return
	}
	defer c.socket.Close()
	for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		l.sent++
		key, start := fmt.Sprint(l.release.name, l.sent), time.Now()
		switch reply, err := c.do("INCR " + key); {
		case err != nil:
			l.disconnects++
			return
		case reply != ":1":
			l.refusals = append(l.refusals, reply)
		default:
			l.acked = append(l.acked, key)
			l.progress.Add(1)
		}
		l.longestWait = max(l.longestWait, time.Since(start))
	}
}

func (l *load) awaitProgress() {
	goal := l.progress.Load() + 20
	eventually(l.release.cluster.t, func() error {
		if l.progress.Load() < goal {
			return fmt.Errorf("release %s acknowledges no writes", l.release.name)
		}
		return nil
	})
}

// verify stops the load. The release must have sent no error, have every acknowledged key and no more keys than were
// sent, and pass "helm test".
func (l *load) verify() {
	t := l.release.cluster.t
	l.awaitProgress()
	l.stop()
	t.Logf("%d of %d writes acknowledged, %d disconnects, longest wait %v", len(l.acked), l.sent, l.disconnects, l.longestWait)
	if len(l.refusals) > 0 {
		t.Errorf("%d unexpected replies; the first is %s", len(l.refusals), l.refusals[0])
	}
	c, err := dial(l.release.endpoint.Load())
	must(t, err)
	defer c.socket.Close()
	count := func(command string) int {
		reply, err := c.do(command)
		must(t, err)
		n, err := strconv.Atoi(strings.TrimPrefix(reply, ":"))
		must(t, err)
		return n
	}
	for keys := range slices.Chunk(l.acked, 1000) {
		if lost := len(keys) - count("EXISTS "+strings.Join(keys, " ")); lost > 0 {
			t.Errorf("%d acknowledged writes from %s on are lost", lost, keys[0])
		}
	}
	if keys := count("DBSIZE"); keys > l.sent {
		t.Errorf("release %s has %d keys, but only %d were sent to it", l.release.name, keys, l.sent)
	}
	t.Log(l.release.runJob("test"))
}
