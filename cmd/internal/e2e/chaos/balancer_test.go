package chaos

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/e2e/harness"
)

// The lines for HAProxy in placement.md bring clients to another proxy when theirs dies or hangs, or its machine dies.
func TestProxiesBehindABalancer(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	testkit.RequireProgram(t, "haproxy")
	inNetwork(t, func(t *testing.T, hub string) {
		n := &sharing{network: startNetwork(t, hub)}
		page, err := os.ReadFile(harness.Root + "/docs/placement.md")
		if err != nil {
			t.Fatal(err)
		}
		lines := regexp.MustCompile("(?s)\n(listen holdfast\n.*?\n)```").FindSubmatch(page)
		if lines == nil {
			t.Fatal("placement.md has no lines for HAProxy")
		}
		file := filepath.Join(n.Opts.Dir, "haproxy.cfg")
		if err := os.WriteFile(file, lines[1], 0o600); err != nil {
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
		c.set()
		s.Freeze(n.State().Proxies[0])
		t.Logf("the proxy hangs: the client went on after %v", c.set())
		s.Thaw()
		n.unplug(2)
		t.Logf("the machine died: the client went on after %v", c.set())
		n.plug(2)
		n.Kill(n.State().Proxies[0])
		t.Logf("the proxy died: the client went on after %v", c.set())
		c.hasAll()
	})
}
