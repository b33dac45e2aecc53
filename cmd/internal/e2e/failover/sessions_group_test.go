package failover

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/selfsigned"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/sessions"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// undisturbedRedis is the sessions.Target to which no event happens.
type undisturbedRedis struct {
	t    *testing.T
	addr string
}

func (r undisturbedRedis) Addr() string                              { return r.addr }
func (r undisturbedRedis) AwaitBlocked(n int)                        { awaitBlockedAt(r.t.Context(), r.t, r.addr, n) }
func (r undisturbedRedis) Disturb(_ sessions.Event, start, _ func()) { start() }

// awaitBlockedAt waits until a server has n blocked clients. If it has fewer, the test fails but continues, so that
// the sessions show which client is missing.
func awaitBlockedAt(ctx context.Context, t *testing.T, addr string, n int) {
	c, err := view.Dial(ctx, addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, *sessionPatience)
	defer cancel()
	for blocked := 0; blocked < n; time.Sleep(5 * time.Millisecond) {
		info, err := c.Do(ctx, "INFO", "clients")
		if err != nil {
			t.Errorf("%s has %d blocked clients, want %d: %v", addr, blocked, n, err)
			return
		}
		blocked = int(resp.ParseInfo(info.Text).Int("blocked_clients"))
	}
}

// disturbedGroup is the sessions.Target under test: three nodes, a sentinel and a proxy. With a single sentinel, the
// test decides how long the group has no master.
type disturbedGroup struct {
	t               *testing.T
	ctx             context.Context // has the access to the nodes and the sentinel
	nodes           []*harness.Service
	sentinel, proxy *harness.Service
	holdTimeout     string // the line in the proxy's file
}

// ownSubscribers is how many subscribers of an event loop get a connection of their own.
const ownSubscribers = 1000

// holdTimeoutFor returns the directive for a hold-timeout that expires in an outage, and in no other event.
func holdTimeoutFor(events []sessions.Event) string {
	if slices.Contains(events, sessions.Outage) {
		return "hold-timeout 2000"
	}
	return fmt.Sprint("hold-timeout ", sessionPatience.Milliseconds())
}

func startDisturbedGroup(t *testing.T, setup sessionSetup) *disturbedGroup {
	g := &disturbedGroup{t: t, ctx: t.Context(), holdTimeout: holdTimeoutFor(nil)}
	dir, base := t.TempDir(), freeport.Range(t, 6)
	var tlsLines []string
	if setup.tls {
		tlsLines = g.useTLS()
	}
	start := func(component string, port int, lines ...string) *harness.Service {
		if setup.tls && component != "proxy" {
			lines = append(lines, "port 0", fmt.Sprint("tls-port ", port))
		}
		s := harness.NewService(t, component, dir, port, append(lines, tlsLines...)...)
		g.launch(s)
		t.Cleanup(func() {
			if harness.CountInFile(t, s.Log, "\ngoroutine ") > 0 {
				t.Errorf("%s has crashed", s.Name)
			}
		})
		return s
	}
	for i := range 3 {
		g.nodes = append(g.nodes, start("node", base+i, "managed yes", `save ""`, "write-acks-timeout 60s"))
	}
	g.sentinel = start("sentinel", base+3, fmt.Sprintf("sentinel monitor mymaster 127.0.0.1 %d 1", base),
		fmt.Sprint("sentinel known-replica mymaster 127.0.0.1 ", base+1),
		fmt.Sprint("sentinel known-replica mymaster 127.0.0.1 ", base+2),
		"sentinel down-after-milliseconds mymaster 15000", // a busy machine must not add failovers
		"sentinel raft-single yes", "sentinel raft-id s1", "sentinel raft-members s1="+harness.Local(base+4))
	loops := "event-loops 2"
	if setup.shared {
		loops = "event-loops 1"
	}
	g.proxy = start("proxy", base+5, "sentinels "+harness.Local(base+3), "group mymaster",
		"connect-timeout 10s", "drain-timeout 2s", g.holdTimeout, loops)
	g.awaitRecovery()
	if setup.shared {
		g.useUpOwnConnections()
	}
	return g
}

// launch starts a component, whose log also gets the trace of a panic.
func (g *disturbedGroup) launch(s *harness.Service) {
	log, err := os.OpenFile(s.Log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	g.must(err)
	defer log.Close()
	cmd := exec.Command(harness.Program(), s.Component, s.File)
	cmd.Stderr = log
	s.Process, err = child.Start(cmd)
	g.must(err)
}

// useTLS makes a certificate, and returns the directives for it.
func (g *disturbedGroup) useTLS() []string {
	file := selfsigned.File(g.t, "group")
	cfg, err := netio.ClientTLS(&conf.TLS{CertFile: file, KeyFile: file, CACertFile: file})
	if err != nil {
		g.t.Fatal(err)
	}
	g.ctx = view.WithAccess(g.ctx, view.Access{TLS: cfg})
	return []string{"tls-cert-file " + file, "tls-key-file " + file, "tls-ca-cert-file " + file, "tls-replication yes"}
}

// useUpOwnConnections adds idle subscribers until further ones share a connection.
func (g *disturbedGroup) useUpOwnConnections() {
	const batch = 50
	for range ownSubscribers/batch + 1 {
		var conns [batch]*client.Conn
		for i := range conns {
			c, err := client.Dial(g.ctx, g.Addr(), client.Options{Timeout: time.Minute})
			g.must(err)
			g.t.Cleanup(func() { c.Close() })
			c.Send("SUBSCRIBE", "idle")
			g.must(c.Flush(g.ctx))
			conns[i] = c
		}
		for _, c := range conns {
			_, err := c.Receive(g.ctx)
			g.must(err)
		}
	}
	if got := harness.MustDo(g.t, g.Addr(), "PUBLISH", "idle", ""); got != fmt.Sprint(ownSubscribers+1) {
		g.t.Fatalf("the master has %s subscribers, want %d and one shared connection", got, ownSubscribers)
	}
}

func (g *disturbedGroup) must(err error) {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
}

func (g *disturbedGroup) Addr() string { return harness.Local(g.proxy.Port) }

func (g *disturbedGroup) AwaitBlocked(n int) {
	awaitBlockedAt(g.ctx, g.t, harness.Local(g.nodes[g.master()].Port), n)
}

// prepareFor reloads the proxy if the events need another hold-timeout.
func (g *disturbedGroup) prepareFor(events []sessions.Event) {
	line := holdTimeoutFor(events)
	if line == g.holdTimeout {
		return
	}
	text, err := os.ReadFile(g.proxy.File)
	g.must(err)
	g.must(os.WriteFile(g.proxy.File, []byte(strings.Replace(string(text), g.holdTimeout, line, 1)), 0o600))
	g.holdTimeout = line
	g.reload()
}

func (g *disturbedGroup) Disturb(e sessions.Event, start, wait func()) {
	began := time.Now()
	at := g.master()
	master, replica := g.nodes[at], g.nodes[(at+1)%len(g.nodes)]
	startTraffic := func() {
		start()
		time.Sleep(3 * time.Millisecond) // so that a kill finds requests in flight
	}
	switch e {
	case sessions.Switchover:
		start()
		harness.Await(g.t, 20*time.Second, "the sentinel begins a switchover", g.requestSwitchover)
		g.awaitMasterOtherThan(at)
	case sessions.KillMaster:
		startTraffic()
		g.crash(at)
	case sessions.KillReplica:
		startTraffic()
		replica.Kill()
		g.launch(replica)
	case sessions.Reload:
		start()
		g.reload()
	case sessions.ReloadAlone:
		g.sentinel.Kill()
		start()
		g.reload()
		wait()
		g.launch(g.sentinel)
	case sessions.ReloadKill:
		start()
		reloads := harness.CountInFile(g.t, g.proxy.Log, "took over the clients")
		harness.HangUpUntil(g.t, g.proxy.Process.PID, g.proxy.Log, "proxy ready")
		g.crash(at)
		harness.AwaitLogged(g.t, g.proxy.Log, "took over the clients", reloads+1)
	case sessions.NoMaster:
		g.sentinel.Kill()
		startTraffic()
		master.Kill()
		time.Sleep(300 * time.Millisecond) // the length of the event
		g.launch(g.sentinel)
		g.launch(master)
		g.awaitMasterOtherThan(at)
	case sessions.Outage:
		g.sentinel.Kill()
		master.Kill()
		time.Sleep(100 * time.Millisecond) // the proxy closes its connections to the dead master
		start()
		wait()
		g.launch(g.sentinel)
		g.launch(master)
		g.awaitMasterOtherThan(at)
	default:
		g.t.Fatalf("unknown event %q; the kinds are %v", e, sessions.Events)
	}
	g.awaitRecovery()
	g.t.Logf("%s %s took %v", began.Format("15:04:05.000"), e, time.Since(began).Round(time.Millisecond))
}

// crash kills the master, and restarts it after the failover.
func (g *disturbedGroup) crash(master int) {
	g.nodes[master].Kill()
	g.awaitMasterOtherThan(master)
	g.launch(g.nodes[master])
}

func (g *disturbedGroup) reload() { harness.ReplaceProxy(g.t, g.proxy.Process.PID, g.proxy.Log) }

func (g *disturbedGroup) requestSwitchover() error {
	c, err := view.DialSentinel(g.ctx, harness.Local(g.sentinel.Port))
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Do(g.ctx, "SENTINEL", "FAILOVER", "mymaster")
	return err
}

// master returns the index of the master in nodes.
func (g *disturbedGroup) master() int { return g.awaitMasterOtherThan(-1) }

func (g *disturbedGroup) awaitMasterOtherThan(old int) (at int) {
	harness.Await(g.t, 20*time.Second, "the sentinel names the next master", func() error {
		topo, err := view.AskTopology(g.ctx, []string{harness.Local(g.sentinel.Port)}, "mymaster")
		if err != nil {
			return err
		}
		at = slices.IndexFunc(g.nodes, func(n *harness.Service) bool { return harness.Local(n.Port) == topo.Master.Addr })
		if at < 0 || at == old {
			return errors.New("it names " + topo.Master.Addr)
		}
		return nil
	})
	return at
}

func (g *disturbedGroup) awaitRecovery() {
	var nodes []string
	for _, n := range g.nodes {
		nodes = append(nodes, harness.Local(n.Port))
	}
	harness.Await(g.t, 20*time.Second, "the group has recovered", func() error {
		if err := view.Whole(g.ctx, "mymaster", nodes, []string{harness.Local(g.sentinel.Port)}, nil); err != nil {
			return err
		}
		_, err := harness.Do(g.t, time.Minute, g.Addr(), "INCR", "recoveries")
		return err
	})
}
