package engine

import (
	"bytes"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

// lines is a log that tests read while it is written.
type lines struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lines) count(what string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.b.String(), what)
}

// startLogged starts a proxy whose log the test reads.
func startLogged(t *testing.T, flags ...string) (log *lines, addr string) {
	t.Helper()
	log, addr = new(lines), freeport.Addr(t)
	startProxyWithLog(t, log, addr, nil, flags...)
	return log, addr
}

// When a node refuses the proxy's own user, the log says so once. Clients with a password of
// their own are served.
func TestRefusedLoginIsLogged(t *testing.T) {
	r := redistest.Start(t, "--requirepass", "right")
	log, addr := startLogged(t, "--master", r.Addr, "--auth-pass", "wrong")
	for range 3 {
		c := connect(t, addr)
		c.want("OK", "AUTH", "right")
		c.want("nil", "GET", "k")
		connect(t, addr).do("GET", "k") // as nobody
	}
	if n := log.count("check auth-user and auth-pass"); n != 1 {
		t.Errorf("%d lines tell of it", n)
	}
}

// When the proxy cannot connect to a fixed master, the log says so once.
func TestUnreachableMasterIsLogged(t *testing.T) {
	testkit.Slow(t)
	log, addr := startLogged(t, "--master", freeport.Addr(t), "--hold-timeout", "300ms")
	awaitReplyWith(connect(t, addr), "connection refused", "GET", "k") // many attempts later
	if n := log.count("cannot connect to node"); n != 1 {
		t.Errorf("%d lines tell of it", n)
	}
}

// A sentinel that does not monitor the group is reached: the log says what is wrong, once, and
// so does the reply to a request.
func TestUnknownGroupIsLogged(t *testing.T) {
	testkit.Slow(t)
	sentinel, err := net.Listen("tcp", freeport.Addr(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { sentinel.Close() })
	go func() {
		for {
			c, err := sentinel.Accept()
			if err != nil {
				return
			}
			_, _ = c.Write([]byte("*0\r\n-ERR No such master with that name\r\n")) // to HELLO and WATCH
			_, _ = io.Copy(io.Discard, c)
			c.Close()
		}
	}()
	log, addr := startLogged(t, "--sentinels", sentinel.Addr().String(), "--group", "typo", "--hold-timeout", "600ms")
	testkit.Eventually(t, "the sentinel has answered", func() bool { return log.count("does not monitor group") > 0 })
	if got := connect(t, addr).do("GET", "k"); !strings.Contains(got, `it does not monitor group "typo"`) {
		t.Errorf("the reply is %q", got)
	}
	if n := log.count("does not monitor group"); n != 1 {
		t.Errorf("%d lines tell of it", n)
	}
}
