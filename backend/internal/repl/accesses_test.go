package repl

import (
	"bytes"
	"net"
	"strings"
	"testing"
	"time"

	"holdfast/backend/internal/repl/accesslog"
)

// endlessAccesses returns a connection that brings nothing but accesses, in pieces.
func endlessAccesses(t *testing.T) net.Conn {
	near, far := net.Pipe()
	limit := time.AfterFunc(time.Minute, func() { far.Close() })
	t.Cleanup(func() { limit.Stop(); near.Close() })
	go func() {
		for m, i := encode("REPLCONF ACCESSES a"), 0; ; i++ {
			if _, err := far.Write(m[i%len(m):][:1]); err != nil {
				return
			}
		}
	}()
	return deafConn{near}
}

type deafConn struct{ net.Conn }

func (deafConn) Write(p []byte) (int, error) { return len(p), nil }

func TestAccessesAreNoSignOfLife(t *testing.T) {
	n := newNode(t)
	n.feeds.cfg.Timeout = func() time.Duration { return 20 * time.Millisecond }
	f := newFeed(n.feeds, endlessAccesses(t), Hello{})
	f.heard.Store(1)
	if err := f.listen(nil); !strings.HasPrefix(err.Error(), "timeout") || f.heard.Load() != 1 {
		t.Errorf("master: %v, heard at %d", err, f.heard.Load())
	}

	l := &Link{cfg: LinkConfig{Follower: n, Timeout: n.feeds.cfg.Timeout}, ctx: t.Context(), applyLock: make(chan struct{}, 1)}
	l.cfg.fill()
	u := newUpstream(l, endlessAccesses(t))
	u.master.KnowsAccesses = true
	u.joinAccesses(l.ctx, accesslog.New(func() {}))
	if err := u.follow(); !strings.HasPrefix(err.Error(), "timeout") || !l.status.LastIO.IsZero() {
		t.Errorf("replica: %v, heard at %v", err, l.status.LastIO)
	}
}

func TestListenerReleasesALargeBuffer(t *testing.T) {
	l := &listener{feed: &feed{member: true}, buf: make([]byte, 0, 1<<10)}
	input := bytes.NewReader(encode("REPLCONF ACCESSES "+strings.Repeat("k", 2*maxIdleInput), "REPLCONF LEASE yes"))
	for input.Len() > 0 {
		if err := l.receive(input.Read); err != nil {
			t.Fatal(err)
		}
	}
	if cap(l.buf) > maxIdleInput || !l.feed.allowsLease.Load() {
		t.Errorf("%d bytes stay; the next request was handled: %v", cap(l.buf), l.feed.allowsLease.Load())
	}
}
