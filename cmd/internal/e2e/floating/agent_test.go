package floating

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/addressagent"
	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/poll"
)

// agent is an address agent whose supervisor and proxy are the test.
type agent struct {
	*host
	*addressagent.Client
	addr    netip.Addr
	process *child.Process
	start   func()
}

func startAgent(h *host, addr netip.Addr, hook string, wrapper ...string) *agent {
	name, socket, err := addressagent.Listen()
	harness.Must(h.T, err)
	h.T.Cleanup(func() { socket.Close() })
	a := &agent{host: h, Client: addressagent.NewClient(name), addr: addr}
	a.start = func() {
		cmd := h.command(slices.Concat(wrapper, []string{program, addressagent.Command, addr.String(), hook})...)
		cmd.Env, cmd.ExtraFiles = append(os.Environ(), "HOLDFAST_CHILD=1"), []*os.File{socket}
		a.process = h.spawn(cmd)
	}
	a.start()
	return a
}

// keep holds the address until stop is called.
func (a *agent) keep() (stop func()) {
	ctx, cancel := context.WithCancel(a.T.Context())
	harness.Must(a.T, a.Hold(ctx, a.addr))
	var renewer sync.WaitGroup
	renewer.Go(func() {
		for poll.Sleep(ctx, 200*time.Millisecond) {
			_ = a.Hold(ctx, a.addr)
		}
	})
	return func() { cancel(); renewer.Wait() }
}

// strand returns connections of app to addr at a host that is then lost.
func strand(app *host, addr netip.Addr, n int) (conns []net.Conn, from []netip.AddrPort) {
	t, lost := app.T, newHost(app.T, 9)
	defer startAgent(lost, addr, "").keep()()
	for range 1 + n/2000 { // nobody accepts, so the connections are spread over several queues
		lost.Inside(func() { listenShared(t, ":6380") })
	}
	for range n {
		c, err := app.dial(addr, 6380)
		harness.Must(t, err)
		conns, from = append(conns, c), append(from, c.LocalAddr().(*net.TCPAddr).AddrPort())
	}
	lost.Unplug()
	return conns, from
}

func listenShared(t *testing.T, at string) {
	cfg := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) { harness.Must(t, unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, 1)) })
	}}
	ln, err := cfg.Listen(t.Context(), "tcp", at)
	harness.Must(t, err)
	t.Cleanup(func() { ln.Close() })
}

func isReset(c net.Conn, wait time.Duration) bool {
	c.SetDeadline(time.Now().Add(wait))
	_, err := c.Read(make([]byte, 1))
	return errors.Is(err, syscall.ECONNRESET)
}

func inBothFamilies(t *testing.T, play func(*testing.T, netip.Addr)) {
	harness.Parallel(t)
	for name, addr := range map[string]netip.Addr{"IPv4": floating4, "IPv6": floating6} {
		t.Run(name, func(t *testing.T) { onBridge(t, func(t *testing.T) { play(t, addr) }) })
	}
}

func TestAgentProbesAndAnnounces(t *testing.T) {
	testkit.Long(t)
	inBothFamilies(t, func(t *testing.T, addr netip.Addr) {
		ctx, app := t.Context(), newHost(t, 50)
		a, b := startAgent(newHost(t, 1), addr, ""), startAgent(newHost(t, 2), addr, "")
		hears := func(asker *agent, want ...string) {
			testkit.Eventually(t, asker.name+" hears only the other holders", func() bool {
				own, answering, err := asker.Check(ctx, addr)
				return err == nil && slices.Contains(own, asker.MAC) && slices.Equal(answering, want)
			})
		}
		pointsTo := func(to *agent) bool { return strings.Contains(app.Shell("ip neigh show %s", addr), to.MAC) }
		mislead := func() { app.Shell("ip neigh replace %s dev eth0 lladdr %s nud stale", addr, b.MAC) }
		mislead()
		if hears(a); !pointsTo(b) {
			t.Error("a probe has changed a neighbor's cache")
		}
		stop := a.keep()
		testkit.Eventually(t, "the neighbor learns the holder", func() bool { return pointsTo(a) })
		hears(a)
		hears(b, a.MAC)
		mislead()
		harness.Must(t, a.Announce(ctx, addr))
		testkit.Eventually(t, "the neighbor is corrected", func() bool { return pointsTo(a) })
		if route := a.Shell("ip route get %s", addr.Next()); strings.Contains(route, "src "+addr.String()) {
			t.Errorf("the address is a source: %s", route)
		}
		stop()
		harness.Must(t, errors.Join(a.Release(ctx, addr), a.Release(ctx, addr)))
		if held, err := a.Holds(ctx, addr); held || err != nil || a.has(addr) || a.Announce(ctx, addr) == nil || a.Wake(ctx, addr, 6380, nil) == nil {
			t.Errorf("the agent still acts for a released address (%v)", err)
		}
	})
}

// Clients are woken as soon as the address is held. The kernel completes an IPv6 address in the background, and does
// so late while the network's configuration changes.
func TestHeldAddressAcceptsAtOnce(t *testing.T) {
	testkit.Long(t)
	inBothFamilies(t, func(t *testing.T, addr netip.Addr) {
		a := startAgent(newHost(t, 1), addr, "")
		a.Inside(func() { listenShared(t, ":6380") })
		a.spawn(a.command("sh", "-c", "while ip link add busy up type veth; do ip link del busy; done"))
		for range 30 {
			harness.Must(t, a.Hold(t.Context(), addr))
			c, err := a.dial(addr, 6380)
			harness.Must(t, err)
			c.Close()
			harness.Must(t, a.Release(t.Context(), addr))
		}
	})
}

// A client on the holder itself connects from the floating address, where no other machine can wake it.
func TestAgentAbortsLocalClients(t *testing.T) {
	testkit.Long(t)
	inBothFamilies(t, func(t *testing.T, addr netip.Addr) {
		a := startAgent(newHost(t, 1), addr, "")
		a.Inside(func() { listenShared(t, ":6380") })
		stop := a.keep()
		local, err := a.dial(addr, 6380)
		harness.Must(t, err)
		unrelated, err := a.dial(netip.MustParseAddr(a.IP), 6380)
		harness.Must(t, err)
		trial, err := a.dial(netip.MustParseAddr(a.IP), 6380)
		harness.Must(t, err)
		defer trial.Close()
		if !strings.Contains(a.Shell("ss -Ktn src %s", trial.LocalAddr()), "ESTAB") {
			testkit.Require(t, "socket-destroy", errors.New("the kernel lacks CONFIG_INET_DIAG_DESTROY"))
		}
		stop()
		harness.Must(t, a.Release(t.Context(), addr))
		local.SetDeadline(time.Now().Add(testkit.Timeout))
		if _, err := local.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Error("the client still waits")
		}
		if _, err := unrelated.Write([]byte("PING")); err != nil {
			t.Errorf("a client of the machine's own address: %v", err)
		}
	})
}

func TestAgentWakesManyClients(t *testing.T) {
	testkit.Long(t)
	inBothFamilies(t, func(t *testing.T, addr netip.Addr) {
		const n = 10_000
		requireFiles(t, n)
		app, a := newHost(t, 50), startAgent(newHost(t, 1), addr, "")
		conns, from := strand(app, addr, n+1)
		var listed []netip.AddrPort
		for _, c := range from[:n] { // each with one on a host that is gone
			listed = append(listed, netip.AddrPortFrom(addr.Next(), c.Port()), c)
		}
		// On this slow link, the neighbor is resolved late, and a burst overflows the queue.
		a.Shell("tc qdisc add dev eth0 root tbf rate 50mbit burst 2k limit 100k")
		began := time.Now()
		defer a.keep()()
		t.Logf("held after %v", time.Since(began))
		for batch := range slices.Chunk(listed, 2000) {
			harness.Must(t, a.Wake(t.Context(), addr, 6380, batch))
		}
		for i, c := range conns[:n] {
			if !isReset(c, testkit.Timeout) {
				t.Fatalf("client %d still waits", i)
			}
		}
		t.Logf("all are reset after %v", time.Since(began))
		if isReset(conns[n], 50*time.Millisecond) {
			t.Error("a client that was not listed is reset")
		}
	})
}

func TestAgentRefuses(t *testing.T) {
	testkit.Long(t)
	onBridge(t, func(t *testing.T) {
		h, ctx := newHost(t, 1), t.Context()
		h.Shell("ip addr add 192.0.2.7/32 dev lo; ip addr add 192.0.2.8/32 dev eth0 valid_lft 3600 preferred_lft 3600")
		for _, c := range []struct {
			addr, want string
			wrapper    []string
		}{
			{"203.0.113.1", "in no subnet", nil}, {"2001:db8:1::1", "in no subnet", nil},
			{"192.0.2.0", "network or broadcast", nil}, {"192.0.2.255", "network or broadcast", nil}, {"2001:db8::", "network or broadcast", nil},
			{"192.0.2.1", "permanently", nil}, {"192.0.2.7", "permanently", nil}, {"192.0.2.8", "permanently", nil}, {"2001:db8::1", "permanently", nil},
			{"192.0.2.100", "CAP_NET_RAW", []string{"setpriv", "--bounding-set=-net_raw", "--inh-caps=-all"}},
			{"192.0.2.100", "does not answer", asUserWithCapabilities}, // the test is another user
		} {
			a := startAgent(h, netip.MustParseAddr(c.addr), "", c.wrapper...)
			had := h.has(a.addr)
			_, _, err := a.Check(ctx, a.addr)
			if err = errors.Join(err, a.Hold(ctx, a.addr)); err == nil || strings.Count(err.Error(), c.want) != 2 {
				t.Errorf("%s: %v, want %q twice", c.addr, err, c.want)
			}
			held, _ := a.Holds(ctx, a.addr)
			if _ = a.Release(ctx, a.addr); held || h.has(a.addr) != had {
				t.Errorf("the agent takes %s for its own", c.addr)
			}
		}
		a := startAgent(h, floating4, "/run/missing")
		if _, _, err := a.Check(ctx, floating4); err == nil || !strings.Contains(err.Error(), "cannot run floating-address-hook") {
			t.Errorf("a missing hook: %v", err)
		}
		if other := floating4.Next(); a.Hold(ctx, other) == nil || h.has(other) {
			t.Error("the agent holds an address that the supervisor has not given it")
		}

		harness.Must(t, a.process.Signal(syscall.SIGSTOP))
		testkit.Eventually(t, "the agent is frozen", func() bool {
			return harness.Shell(t, "grep -L '^State:.T' /proc/%d/task/*/status || true", a.process.PID) == ""
		})
		short, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
		defer cancel()
		err := a.Hold(short, floating4)
		harness.Must(t, a.process.Signal(syscall.SIGCONT))
		if a.Check(ctx, floating4); !errors.Is(err, context.DeadlineExceeded) || h.has(floating4) {
			t.Errorf("the agent has carried out an abandoned call (%v)", err)
		}
	})
}

func TestAgentHookAndRestart(t *testing.T) {
	testkit.Long(t)
	onBridge(t, func(t *testing.T) {
		ctx, addr := t.Context(), floating4
		writeHook(t, `echo "called: $*"; while test -e /run/slow -a $1 = take; do sleep 0.05; done; test -e /run/works`)
		conns, from := strand(newHost(t, 50), addr, 1)
		a := startAgent(newHost(t, 1), addr, hookFile)
		stop := a.keep()
		harness.Must(t, a.Wake(ctx, addr, 6380, from))
		testkit.Eventually(t, "the failed take is an obstacle", func() bool {
			_, _, err := a.Check(ctx, addr)
			return err != nil && strings.Contains(err.Error(), "take 192.0.2.100: exit status 1")
		})
		if isReset(conns[0], 100*time.Millisecond) {
			t.Fatal("the client is woken before the address has moved")
		}
		if harness.Shell(t, "touch /run/works"); !isReset(conns[0], testkit.Timeout) {
			t.Fatal("the client is not woken after the repeated take")
		}

		stop()
		testkit.Eventually(t, "a restarted agent keeps the address", func() bool { // a slow start may outlast its lifetime
			harness.Must(t, a.Hold(ctx, addr))
			harness.Must(t, a.process.Signal(syscall.SIGKILL))
			<-a.process.Done()
			a.start()
			held, _ := a.Holds(ctx, addr)
			return held
		})
		if a.awaitLogged("called: release 192.0.2.100", 1); a.has(addr) {
			t.Error("the address stays without renewals")
		}

		harness.Shell(t, "touch /run/slow")
		takes := strings.Count(a.log.String(), "called: take")
		harness.Must(t, a.Hold(ctx, addr))
		a.awaitLogged("called: take", takes+1)
		harness.Must(t, a.Release(ctx, addr))
		a.process.Stop(ctx, 30*time.Second)
		harness.Must(t, a.process.Err())
		a.awaitLogged("called: release", 2)
	})
}
