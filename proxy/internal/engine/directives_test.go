package engine

import (
	"context"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/election/topology"
)

// sumClients adds up a number over all clients.
func sumClients(p *Proxy, of func(*client) int) int {
	return p.sumLoops(func(l *loop) (sum int) {
		for c := range l.clients.Values {
			sum += of(c)
		}
		return sum
	})
}

// Without a master, the proxy takes only so much of a pipeline.
func TestDirectivesBoundAPipeline(t *testing.T) {
	t.Parallel()
	for _, limit := range [][]string{{"--client-max-pipeline", "2"}, {"--hold-max-bytes", "1kb"}} {
		g := startGroup(t, append(limit, "--client-high-water", "1kb", "--hold-timeout", "5m")...)
		c := connect(t, g.addr)
		c.want("OK", "SET", "k", "v")
		g.s.say(1, topology.Switching, g.a, g.b)
		g.awaitView(t, "switching known", noMaster)
		for range 10 {
			c.Send("SET", "k", strings.Repeat("x", 600))
		}
		c.flush()
		testkit.Eventually(t, "reading stops after two requests with "+limit[0], func() bool {
			return sumClients(g.p, func(c *client) int {
				if !c.conn.Paused() {
					return 0
				}
				return c.pending
			}) == 2
		})
	}
}

func TestDirectivesOfConnections(t *testing.T) {
	t.Parallel()
	r := redistest.Start(t)
	p, addr := startProxy(t, "--master", r.Addr, "--event-loops", "1", "--shared-connections", "3", "--dedicated-idle", "2", "--dedicated-idle-timeout", "1ms")
	var clients []*conn
	for range 6 {
		clients = append(clients, connect(t, addr))
		clients[len(clients)-1].want("PONG", "PING")
	}
	for _, c := range clients {
		c.want("OK", "SET", "k", "v")
	}
	if got := strings.Count(connect(t, r.Addr).do("CLIENT", "LIST"), "cmd=set"); got != 3 {
		t.Errorf("%d shared connections, want 3", got)
	}
	for range 3 {
		clients = append(clients, connect(t, addr))
	}
	testkit.Eventually(t, "two of three dedicated connections are kept beside each shared one", func() bool {
		for _, request := range [][]string{{"WATCH", "k"}, {"UNWATCH"}} {
			for _, c := range clients {
				c.want("OK", request...)
			}
		}
		clients[0].want("v", "GET", "k")
		return p.links.dedicated.Load() == 6
	})
	testkit.Eventually(t, "unused connections are closed", func() bool {
		p.eachLoop((*loop).closeIdle)
		return p.links.dedicated.Load() == 0
	})
}

// dropPackets makes the kernel discard everything that arrives for a socket.
func dropPackets(t *testing.T, socket syscall.Conn) {
	raw, err := socket.SyscallConn()
	if err != nil {
		return // it is closed
	}
	raw.Control(func(fd uintptr) {
		none := &unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
		if err := unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, none); err != nil {
			t.Fatal(err)
		}
	})
}

// The proxy gives up on a silent machine. Both defaults are longer than the waits here, so a slow attempt is
// repeated with a new proxy.
func TestDirectivesOfSilentNodes(t *testing.T) {
	t.Parallel()
	t.Run("dialled", func(t *testing.T) { loseSilentNode(t, false) })
	t.Run("inherited", func(t *testing.T) { loseSilentNode(t, true) })
}

func loseSilentNode(t *testing.T, reloaded bool) {
	testkit.Eventually(t, "the connection and the next attempt to connect time out", func() bool {
		n := startNode(t, "run-a", "master")
		var plainTCP net.ListenConfig
		plainTCP.SetMultipathTCP(false) // which has no socket filters
		ln, err := plainTCP.Listen(t.Context(), "tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer ln.Close()
		go n.accept(ln)
		flags := []string{"--master", ln.Addr().String(), "--tcp-user-timeout", "100ms", "--connect-timeout", "50ms", "--hold-timeout", "300ms"}
		p, addr := startProxy(t, flags...)
		c := connect(t, addr)
		c.do("SET", "k", "v")
		if reloaded {
			c.do("WATCH", "k") // this connection to the node moves with its client
			replace(t, p, addr, flags...)
		}
		dropPackets(t, ln.(*net.TCPListener))
		n.set(func() {
			for c := range n.conns {
				dropPackets(t, c.(*net.TCPConn))
			}
		})
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		v, _ := c.Do(ctx, "GET", "k")
		return strings.Contains(v.Text, "i/o timeout")
	})
}

func TestQueryBufferLimitOfTheProxy(t *testing.T) {
	t.Parallel()
	g := startGroup(t, "--client-query-buffer-limit", "1mb")
	c := connect(t, g.addr)
	c.want("OK", "SET", "k", "v")
	if v, err := c.Do(c.ctx, "SET", "k", strings.Repeat("x", 2<<20)); err == nil {
		t.Errorf("a request of 2 MB is answered %q", v.Text)
	}
}

func TestProxyLogsInAsItsUser(t *testing.T) {
	t.Parallel()
	r := redistest.Start(t, "--user", "proxy", "on", ">inner", "+@all", "~*")
	_, addr := startProxy(t, "--master", r.Addr, "--requirepass", "outer", "--auth-user", "proxy", "--auth-pass", "inner")
	c := connect(t, addr)
	c.want("OK", "AUTH", "outer")
	c.want("OK", "SET", "k", "v")
	if list := connect(t, r.Addr).do("CLIENT", "LIST"); !strings.Contains(list, "cmd=set user=proxy ") {
		t.Errorf("the clients of Redis:\n%s", list)
	}
}

func TestMaxReplicaLagExcludesAReplica(t *testing.T) {
	t.Parallel()
	g, _ := readingGroup(t, "--max-replica-lag", "10m")
	testkit.Eventually(t, "the replica counts as recent for max-replica-lag after a poll, and no longer", func() bool {
		return g.p.sumLoops(func(l *loop) (wrong int) {
			for _, minutes := range []time.Duration{9, 10} {
				later := time.Now().Add(minutes * time.Minute)
				if l.nodeAt(g.b.addr).isWithinMaxLag(later) != (minutes < 10) {
					wrong++
				}
			}
			return wrong
		}) == 0
	})
}

// The default is longer than the wait here, so a slow attempt is repeated with a new proxy.
func TestDrainTimeoutShortensAStop(t *testing.T) {
	t.Parallel()
	stop, cancel := context.WithCancel(t.Context())
	cancel()
	testkit.Eventually(t, "the proxy stops without the reply", func() bool {
		g := startGroup(t, "--drain-timeout", "1ms", "--hold-timeout", "5m")
		c := connect(t, g.addr)
		c.want("OK", "SET", "k", "v")
		g.a.set(func() { g.a.swallow = true })
		c.Send("SET", "k", "w")
		c.flush()
		testkit.Eventually(t, "the request is in flight", func() bool { return inFlight(g.p) == 1 })
		began := time.Now()
		return g.p.serve(stop) == nil && time.Since(began) < 5*time.Second
	})
}
