package election

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/conf"
)

// A second group is monitored and removed again, at any sentinel, and the files follow. The
// first group continues.
func TestMonitorAndRemove(t *testing.T) {
	t.Parallel()
	files := t.TempDir()
	file := func(id string) string { return filepath.Join(files, id+".toml") }
	c := newCluster(t, 3, quiet, func(c *cluster) {
		c.wrap = func(id string, s *Sentinel, p proposer) proposer {
			s.file.Path = file(id)
			if err := os.WriteFile(file(id), []byte("port = 1\n[raft]\nid = \"a\"\nmembers = [\"a=127.0.0.1:2\", \"b=127.0.0.1:3\", \"c=127.0.0.1:4\"]\n"), 0o600); err != nil {
				t.Error(err)
			}
			return p
		}
	})
	c.whole(2)
	second := newFakeGroup(t, 2)
	host, port, _ := net.SplitHostPort(second.order[0])
	ask := c.other()
	testkit.Eventually(t, "it is monitored", func() bool {
		v, err := c.do(ask, "SENTINEL", "MONITOR", "second", host, port, "2")
		return err == nil && v.Text == "OK"
	})
	for request, want := range map[string]string{
		"second " + host + " " + port + " 2": "ERR Duplicate master name",
		"third " + host + " x 2":             "ERR Invalid port",
		"third " + host + " 99999 2":         "ERR Invalid port number",
		"third " + host + " 1 0":             "ERR Quorum must be 1 or greater.",
		"th/ird " + host + " 1 1":            "ERR Invalid master name",
		"third " + host + " 1 4":             "exceeds the number of sentinels (3)",
	} {
		c.refused(ask, want, append([]string{"SENTINEL", "MONITOR"}, strings.Fields(request)...)...)
	}
	inFiles := func(what string, ok func(string) bool) {
		t.Helper()
		for id := range c.sentinels {
			testkit.Eventually(t, what, func() bool { b, _ := os.ReadFile(file(id)); return ok(string(b)) })
		}
	}
	inFiles("the file has it", func(text string) bool { return strings.Contains(text, second.order[0]) })
	for id := range c.sentinels {
		testkit.Eventually(t, id+" has a master for it", func() bool { top := c.sentinels[id].Topology("second"); return top != nil && top.Serves() })
	}
	c.removeGroup(ask, "second")
	c.refused(ask, "ERR No such master with that name", "SENTINEL", "REMOVE", "second")
	inFiles("the file forgets it", func(text string) bool { return !strings.Contains(text, "second") })
	if _, err := conf.Load[conf.SentinelConfig](file(ask), nil); err != nil {
		t.Errorf("the file is damaged: %v", err)
	}
	c.nothingLost()
}

// A master that serves within leases, since nobody confirms its writes, continues permanently when the
// sentinels leave it.
func TestRemovedGroupKeepsServing(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	c := newCluster(t, 3, quiet, func(c *cluster) { c.writeAcks = 0 })
	top := c.whole(2)
	c.mustWrite("with sentinels")
	ask := c.other()
	c.removeGroup(ask, "mymaster")
	c.nodes.mu.Lock()
	left := time.Until(c.nodes.nodes[top.Master.Addr].lease)
	c.nodes.mu.Unlock()
	if left < 30*time.Minute { // the fake's lease without an end is an hour
		t.Errorf("the master serves for another %v", left)
	}
}

// removeGroup repeats SENTINEL REMOVE until the group is gone. An attempt that ends with an error, such as a
// timeout, may still take effect, and the next one then finds no group.
func (c *cluster) removeGroup(id, name string) {
	c.t.Helper()
	repeated := false
	testkit.Within(c.t, testkit.Timeout, name+" is removed", func() error {
		v, err := c.do(id, "SENTINEL", "REMOVE", name)
		switch {
		case err == nil && v.Text != "OK":
			c.t.Fatalf("SENTINEL REMOVE answers %q", v.Text)
		case err == nil:
		case !strings.Contains(err.Error(), "No such master"):
			repeated = true
		case repeated:
			return nil
		}
		return err
	})
}
