package chaos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/testonly/docpage"
	"holdfast/cmd/internal/up"
)

// The lines for HAProxy in load-balancer.md bring clients to another proxy when theirs dies or hangs, or its machine dies.
// The machine dies after a reload, which leaves the connections in a process without health checks.
func TestProxiesBehindABalancer(t *testing.T) {
	onHosts(t, func(t *testing.T, lan lan) {
		testkit.RequireProgram(t, "haproxy")
		n := startNetwork(t, lan)
		balancer := n.haproxy()
		c, s := &persistentClient{t: t, addr: "127.0.0.1:6380"}, &harness.Scenario{Cluster: n.Cluster}
		t.Cleanup(func() { s.Thaw() })
		proxies := n.State().Proxies
		inUse := func() int {
			info := c.do("CLIENT", "INFO")
			return slices.IndexFunc(proxies, func(p up.Process) bool { return strings.Contains(info, " laddr="+p.Addr+" ") })
		}
		c.set()
		s.Freeze(proxies[inUse()])
		t.Logf("the proxy hangs: the client went on after %v", c.set())
		s.Thaw()
		host := inUse() + 1
		subscriber := subscribeAt(t, c.addr, proxies[host-1].Addr)
		balancer.Signal(syscall.SIGUSR2)
		balancer.AwaitOutput("Proxy holdfast stopped")
		lan[host].Unplug()
		t.Logf("the machine died: the client went on after %v", c.set())
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := subscriber.Receive(ctx); !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("the subscriber of the dead machine was not disconnected: %v", err)
		}
		lan[host].PlugIn()
		n.Kill(proxies[inUse()])
		t.Logf("the proxy died: the client went on after %v", c.set())
		c.hasAll()
	})
}

// subscribeAt returns a subscriber that the balancer has sent to the given proxy.
func subscribeAt(t *testing.T, balancer, proxy string) *client.Conn {
	conn := dialThrough(t, balancer, proxy)
	_, err := conn.Do(t.Context(), "SUBSCRIBE", "news")
	harness.Must(t, err)
	return conn
}

// dialThrough returns a connection that the balancer has sent to the given proxy.
func dialThrough(t *testing.T, balancer, proxy string) (conn *client.Conn) {
	testkit.Within(t, testkit.Timeout, "the balancer chooses "+proxy, func() error {
		next, err := client.Dial(t.Context(), balancer, client.Options{})
		if err != nil {
			return err
		}
		t.Cleanup(func() { next.Close() }) // while it is open, the balancer prefers the other proxies
		conn = next
		v, _ := conn.Do(t.Context(), "CLIENT", "INFO")
		return harness.CheckText(v.Text, " laddr="+proxy+" ")
	})
	return conn
}

// The master answers a proxy on its own machine, but that does not keep the proxy's clients there.
func TestIsolatedProxyDisconnectsBalancedClients(t *testing.T) {
	onHosts(t, func(t *testing.T, lan lan) {
		n := startNetwork(t, lan)
		host := hostOf(n.Master())
		awaitChecks := func(pass bool) {
			for flag, addr := range map[string]string{"--connected": hostIP(host) + ":6380", "--ready": n.admins[host-1]} {
				testkit.Eventually(t, fmt.Sprintf("health %s passes: %v", flag, pass), func() bool {
					return (exec.Command(harness.Program(), "health", flag, addr).Run() == nil) == pass
				})
			}
		}
		awaitChecks(true)
		idle := testkit.DialRaw(t, hostIP(host)+":6380")
		n.isolate(host)
		if _, err := io.ReadAll(idle); err != nil {
			t.Errorf("the proxy has kept its client: %v", err)
		}
		awaitChecks(false)
		n.healAll()
		awaitChecks(true)
	})
}

// haproxy runs HAProxy in the hub with the lines of load-balancer.md.
func (n *network) haproxy() *harness.Daemon { return n.haproxyOn(harness.Hub(n.T), "127.0.0.1") }

func (n *network) haproxyOn(host *harness.Host, bind string) *harness.Daemon {
	t := n.T
	lines := docpage.Section(t, "load-balancer.md", "HAProxy").With(
		"127.0.0.1", bind, "10.0.0.", "192.0.2.", "6381", "6380", "check-ssl verify none ", "") // as the page says for a group without TLS
	file := filepath.Join(n.Opts.Dir, "haproxy.cfg")
	harness.WriteFile(t, file, lines[0].Text)
	return harness.Spawn(t, host.Command(context.Background(), "haproxy", "-W", "-db", "-f", file))
}

// The master's machine is cut off while its clients stay there. The balancer takes it out, and its fresh reads wait
// for the next master. The other proxies stay in throughout the failover.
func TestIsolatedMachineAnswersNoFreshRead(t *testing.T) {
	onHosts(t, func(t *testing.T, lan lan) {
		testkit.RequireProgram(t, "haproxy")
		n := startNetwork(t, lan, "--consistency", "fresh", "--hold-timeout", "1m", "--load-balanced", "no")
		balancer, host, epoch := n.haproxy(), hostOf(n.Master()), n.Epoch()
		awaitLog := func(state string) { balancer.AwaitOutput(fmt.Sprintf("holdfast/m%d is %s", host, state)) }
		isolated := &persistentClient{t: t, addr: hostIP(host) + ":6380"}
		isolated.do("SET", "k", "old")
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		invalidated, noteInvalidation := context.WithCancel(ctx)
		defer noteInvalidation()
		caching := harness.Dial(t, isolated.addr, client.Options{OnPush: func(resp.Value) { noteInvalidation() }})
		defer caching.Close()
		for _, request := range []string{"HELLO 3", "CLIENT TRACKING ON", "GET k"} {
			if _, err := caching.Do(ctx, strings.Fields(request)...); err != nil {
				t.Fatal(err)
			}
		}
		n.isolate(host)
		if _, _ = caching.Receive(invalidated); ctx.Err() != nil { // only the push ends this wait
			t.Fatal("a client that tracks keys at the idle proxy was not told to forget them")
		}
		n.AwaitEpochPast(epoch)
		(&persistentClient{t: t, addr: hostIP(othersThan(host)[0]) + ":6380"}).do("SET", "k", "new")
		awaitLog("DOWN")
		admin := "http://" + n.admins[host-1]
		harness.MustGet(t, admin+"/livez")
		if _, err := harness.Get(admin + "/healthz"); !strings.HasPrefix(fmt.Sprint(err), "503 ") {
			t.Errorf("/healthz: %v", err)
		}
		for flag, passes := range map[string]bool{"--alive": true, "--connected": false} {
			if out, err := exec.Command(harness.Program(), "health", flag, isolated.addr).CombinedOutput(); (err == nil) != passes {
				t.Errorf("health %s: %v: %s", flag, err, out)
			}
		}

		isolated.conn.Send("GET", "k")
		if err := isolated.conn.Flush(ctx); err != nil {
			t.Fatal(err)
		}
		n.healAll()
		if v, err := isolated.conn.Receive(ctx); v.Text != "new" {
			t.Errorf("the read at the isolated machine returned %q, %v", v.Text, err)
		}
		awaitLog("UP")
		if failed := strings.Count(balancer.Out.String(), "is DOWN, reason: Layer7 invalid response"); failed != 1 {
			t.Errorf("%d proxies have failed the check", failed)
		}
	})
}
