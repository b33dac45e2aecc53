package chaos

import (
	"fmt"
	"net/netip"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// mockNameServer resolves every name in a sandbox to 127.0.0.1, until silent is set.
func mockNameServer(t *testing.T) (silent *atomic.Bool) {
	silent = new(atomic.Bool)
	harness.ServeNames(t, "127.0.0.1", func(netip.Addr, string) netip.Addr {
		if silent.Load() {
			return netip.Addr{}
		}
		return netip.MustParseAddr("127.0.0.1")
	})
	return silent
}

// startNamedComponent starts one process of a group in a sandbox, where all ports are free.
func startNamedComponent(t *testing.T, kind string, port int, flags ...string) *harness.Daemon {
	cmd := exec.Command(harness.Program(), append([]string{kind, "--bind", "here.test", "--port", strconv.Itoa(port), "--dir", t.TempDir()}, flags...)...)
	return harness.Spawn(t, cmd)
}

// A group whose components know each other by name survives a reload and a failover after its name server
// has fallen silent. Clients that wait in XREAD with $, and may do nothing else, get the next entry.
func TestFailoverWithoutANameServer(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	harness.Sandboxed(t, func(t *testing.T) {
		silent := mockNameServer(t)
		var nodes []*harness.Daemon
		for i := range 3 {
			node := startNamedComponent(t, "node", 7000+i, "--managed", "yes", "--replica-announce-ip", fmt.Sprintf("n%d.test", i))
			nodes = append(nodes, node)
		}
		const m = "--monitor.g."
		startNamedComponent(t, "sentinel", 7100, "--raft.id", "s", "--raft.single", "yes", "--raft.members", "s=s.test:7200", "--announce-ip", "s.test",
			"--protected-mode", "no", m+"master", "n0.test:7000", m+"replicas", "n1.test:7001 n2.test:7002", m+"quorum", "1", m+"write-acks-policy", "strict")
		proxy := startNamedComponent(t, "proxy", 7300, "--group", "g", "--sentinels", "s.test:7100", "--hold-timeout", "60s")
		endpoint := harness.Local(7300)
		testkit.AwaitReply(t, endpoint, "connected_slaves:2", "INFO")
		harness.MustDo(t, endpoint, "XADD", "s", "1", "f", "v")
		harness.MustDo(t, endpoint, "ACL", "SETUSER", "reader", "on", ">p", "~*", "+xread")
		harness.MustDo(t, endpoint, "ACL", "SETUSER", "default", "-xrevrange")
		harness.MustDo(t, endpoint, "WAIT", "2", "0")
		read := func() *client.Conn {
			c := harness.Dial(t, endpoint, client.Options{User: "reader", Password: "p", Timeout: time.Minute})
			c.Send("XREAD", "BLOCK", "0", "STREAMS", "missing", "s", "$", "$")
			c.Flush(t.Context())
			return c
		}
		readers := []*client.Conn{read(), read(), read(), read()}
		testkit.AwaitReply(t, endpoint, "blocked_clients:4", "INFO")
		_, port, _ := strings.Cut(harness.MustDo(t, harness.Local(7100), "INFO", "sentinel"), ".test:700")

		silent.Store(true)
		proxy.Signal(syscall.SIGHUP)
		proxy.AwaitOutput("took over the clients")
		nodes[port[0]-'0'].Kill()
		harness.MustDo(t, endpoint, "XADD", "s", "2", "f", "v")
		for _, c := range readers {
			if v, err := c.Receive(t.Context()); err != nil || v.Elems[0].Elems[1].Elems[0].Elems[0].Text != "2-0" {
				t.Errorf("XREAD: %v, %v", v, err)
			}
		}
	})
}
