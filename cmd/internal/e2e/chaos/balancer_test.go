package chaos

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/docpage"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/up"
)

// The lines for HAProxy in connect.md bring clients to another proxy when theirs dies or hangs, or its machine dies.
func TestProxiesBehindABalancer(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	testkit.RequireProgram(t, "haproxy")
	inNetwork(t, func(t *testing.T, hub string) {
		n := &sharing{network: startNetwork(t, hub)}
		lines := docpage.Section(t, "connect.md", "Behind a load balancer").With(
			"10.0.0.", "192.0.2.", "6381", "6380", "check-ssl verify none ", "") // as the page says for a group without TLS
		file := filepath.Join(n.Opts.Dir, "haproxy.cfg")
		if err := os.WriteFile(file, []byte(lines[0].Text), 0o600); err != nil {
			t.Fatal(err)
		}
		cmd, out := exec.Command("haproxy", "-db", "-f", file), new(harness.SafeBuffer)
		cmd.Stdout, cmd.Stderr = out, out
		balancer, err := child.Start(cmd)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			balancer.Stop(t.Context(), 10*time.Second)
			if t.Failed() {
				t.Logf("haproxy said:\n%s", out)
			}
		})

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
		n.unplug(host)
		t.Logf("the machine died: the client went on after %v", c.set())
		n.plug(host)
		n.Kill(proxies[inUse()])
		t.Logf("the proxy died: the client went on after %v", c.set())
		c.hasAll()
	})
}
