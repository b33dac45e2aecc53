package engine

import (
	"io"
	"strings"
	"testing"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
)

func TestLimitsBeforeLogin(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	open, closed := redistest.Start(t), redistest.Start(t)
	connect(t, closed.Addr).want("OK", "CONFIG", "SET", "requirepass", "secret")
	large := string(resp.AppendCommand(nil, "SET", "k", strings.Repeat("x", 2*bufferBeforeLogin)))
	exchange := func(addr, request, want string) {
		t.Helper()
		c := rawConnect(t, addr)
		go io.WriteString(c, request) // ends when the test closes the connection
		c.expect(want)
	}
	for _, flags := range [][]string{
		{"--master", closed.Addr},
		{"--master", closed.Addr, "--auth-pass", "secret"},
		{"--master", open.Addr, "--requirepass", "secret"},
	} {
		_, addr := startProxy(t, flags...)
		exchange(addr, "*11\r\n", "-ERR Protocol error: unauthenticated multibulk length|")
		exchange(addr, "AUTH wrong\r\n", "-WRONGPASS")
		exchange(addr, "*1\r\n$16385\r\n", "-ERR Protocol error: unauthenticated bulk length|")
		exchange(addr, "AUTH secret\r\n"+large+"RESET\r\n*11\r\n", "+OK|+OK|+RESET|-ERR Protocol error: unauthenticated multibulk length|")
	}
	_, addr := startProxy(t, "--master", open.Addr)
	exchange(addr, large, "+OK|")
	_, addr = startProxy(t, "--master", freeport.Addr(t), "--hold-timeout", "20ms")
	exchange(addr, large[:bufferBeforeLogin+1], "-UNAVAILABLE")
}

// Redis rejects a length line without CR, and would close the shared connection for it.
func TestLooseRequestIsForwardedInStrictForm(t *testing.T) {
	t.Parallel()
	_, addr := startProxy(t, "--master", redistest.Start(t).Addr)
	c := rawConnect(t, addr)
	c.send("*2\n$4\nINCR\r\n$1\nn")
	c.expect(":1|")
}

func TestMaxMemoryClientsEvictsTheLargest(t *testing.T) {
	t.Parallel()
	p, addr := startProxy(t, "--master", redistest.Start(t).Addr, "--event-loops", "3")
	connect(t, addr).want("OK", "CONFIG", "SET", "maxmemory-clients", "1mb")
	exempt, large, small := connect(t, addr), connect(t, addr), connect(t, addr)
	exempt.want("OK", "CLIENT", "NO-EVICT", "on")
	queue := func(c *conn, kb int) {
		c.want("OK", "MULTI")
		for range kb / 10 {
			c.want("QUEUED", "SET", "k", strings.Repeat("x", 10<<10))
		}
	}
	queue(exempt, 1500)
	queue(large, 750)
	queue(small, 450)
	if _, err := large.Receive(large.ctx); large.Broken() == nil || p.counters.evicted.Load() != 1 {
		t.Errorf("the largest client: %v; %d evicted", err, p.counters.evicted.Load())
	}
	small.want("OK", "DISCARD")
	exempt.want("OK", "DISCARD")
}

func TestSoftOutputLimitNeedsNoFurtherTraffic(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	p, addr := startProxy(t, "--master", redistest.Start(t).Addr, "--client-output-buffer-limit", "normal 0 1mb 1")
	c := rawConnect(t, addr)
	c.send("SETRANGE k 20000000 x\r\nGET k")
	testkit.Eventually(t, "the client is closed", func() bool { return p.counters.outputLimit.Load() == 1 })
}

func TestOneClientCannotFillTheNodeWithSharedConnections(t *testing.T) {
	t.Parallel()
	p, addr := startProxy(t, "--master", redistest.Start(t).Addr)
	c := connect(t, addr)
	for i := range 2 * maxUnusedLogins {
		c.want("OK", "AUTH", "default", itoa(i))
	}
	if sets := p.sumLoops(func(l *loop) int { return l.queueSets.Len() }); sets > maxUnusedLogins*3/2 {
		t.Errorf("%d queue sets are open", sets)
	}
}

// The body of an HTTP request is not executed. The request is not forwarded either, because Redis would
// close the shared connection for it.
func TestHTTPRequestEndsItsConnection(t *testing.T) {
	t.Parallel()
	_, addr := startProxy(t, "--master", redistest.Start(t).Addr)
	for _, head := range []string{"POST / HTTP/1.1\r\n", "Host: localhost\r\n", "*1\r\n$4\r\npost\r\n"} {
		c := rawConnect(t, addr)
		c.send(head + "\r\nSET k v\r\nQUIT\r\n")
		if got, _ := io.ReadAll(c); len(got) > 0 {
			t.Errorf("%q: got %q", head, got)
		}
	}
	connect(t, addr).want("nil", "GET", "k")
}
