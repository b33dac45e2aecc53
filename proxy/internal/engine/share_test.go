package engine

import (
	"net"
	"strconv"
	"strings"
	"testing"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/proxy/internal/route"
)

// A pipeline takes only its share of the link, and the rest runs however its connection ends: of a client that has
// left, one read.
func TestPipelineBeyondItsShare(t *testing.T) {
	t.Parallel()
	const script = `EVAL "return redis.call('incr','n')" 0`
	for name, end := range map[string]func(*Proxy, *net.TCPConn){
		"stays":    func(*Proxy, *net.TCPConn) {},
		"closes":   func(_ *Proxy, c *net.TCPConn) { c.Close() },
		"resets":   func(_ *Proxy, c *net.TCPConn) { _ = c.SetLinger(0); c.Close() },
		"shutdown": func(p *Proxy, _ *net.TCPConn) { runOnLoops(p, (*loop).closeAnswered) },
	} {
		for request, share := range map[string]int{script: route.MinShare, script + strings.Repeat(" x", 200): route.MinShare, "INCR n": 256} {
			t.Run(name, func(t *testing.T) {
				r := redistest.Start(t)
				p, addr := startProxy(t, "--master", r.Addr, "--event-loops", "1")
				direct, job := connect(t, r.Addr), testkit.DialRaw(t, addr)
				connect(t, addr).want("OK", "SET", "n", "0")
				job.Do("GET", "n")
				direct.want("OK", "CLIENT", "PAUSE", "100000", "WRITE")
				job.Send(strings.Repeat(request+"\r\n", 300))
				awaitShare(t, p, share, 300*(len(request)+2))
				end(p, job.Conn.(*net.TCPConn))
				direct.want("OK", "CLIENT", "UNPAUSE")
				want := 300
				if name == "closes" || name == "resets" {
					want = min(want, share+readSize/len(request)/4) // inline requests grow when they are encoded
				}
				testkit.Eventually(t, "the requests have run", func() bool {
					n, _ := strconv.Atoi(direct.do("GET", "n"))
					return n >= want && n <= 300
				})
			})
		}
	}
}

// The replies that let the rest of a pipeline run may also be the write that finds the connection reset.
func TestPipelineOfAClientThatIsResetWithItsReplies(t *testing.T) {
	t.Parallel()
	r := redistest.Start(t)
	p, addr := startProxy(t, "--master", r.Addr, "--event-loops", "1")
	direct, job := connect(t, r.Addr), testkit.DialRaw(t, addr)
	connect(t, addr).want("OK", "SET", "n", "0")
	job.Do("GET", "n")
	direct.want("OK", "CLIENT", "PAUSE", "100000", "WRITE")
	job.Send(strings.Repeat("INCR n\r\n", 300))
	awaitShare(t, p, 256, 300*len("INCR n\r\n"))
	runOnLoops(p, func(*loop) { // the loop learns of both together
		direct.want("OK", "CLIENT", "UNPAUSE")
		direct.do("PING")
		direct.do("PING")
		_ = job.Conn.(*net.TCPConn).SetLinger(0)
		job.Conn.Close()
	})
	testkit.Eventually(t, "the requests have run", func() bool { return direct.do("GET", "n") == "300" })
}

// awaitShare waits until the proxy has read a pipeline of the given size, and one share of it is pending.
func awaitShare(t *testing.T, p *Proxy, share, size int) {
	t.Helper()
	testkit.Eventually(t, "all is read, and one share is pending", func() bool {
		return share == p.sumLoops(func(l *loop) (pending int) {
			for c := range l.clients.Values {
				if c.input.received > uint64(size) {
					pending += c.pending
				}
			}
			return pending
		})
	})
}
