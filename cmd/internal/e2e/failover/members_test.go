package failover

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/up"
	"holdfast/election/topology"
)

// newSentinel is a sentinel that joined a running group.
type newSentinel struct {
	addr, raft, file string
}

// joinSentinel starts a sentinel that joins through another one. Its file names no members, but
// its own id and address.
func joinSentinel(c *harness.Cluster, id string, port int, through string) *newSentinel {
	c.T.Helper()
	dir := c.T.TempDir()
	s := &newSentinel{addr: harness.Local(port), raft: harness.Local(port + 1), file: filepath.Join(dir, "sentinel.toml")}
	text := fmt.Sprintf("port = %d\ndir = %q\n[raft]\nid = %q\nadvertise = %q\n[[monitor]]\nname = %q\nmaster = %q\n",
		port, dir, id, s.raft, up.Group, c.State().Nodes[0].Addr)
	harness.WriteFile(c.T, s.file, text)
	harness.Spawn(c.T, exec.Command(harness.Program(), "sentinel", s.file, "--join", through)).AwaitOutput("This sentinel has joined")
	return s
}

// TestSentinelsAreReplaced replaces all sentinels of a group at new addresses, one by one, and
// kills the master after each step. One is replaced under its own id while it is frozen. The
// clients and their proxy notice nothing, though no sentinel is left that the proxy was started
// with.
func TestSentinelsAreReplaced(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast+"--restart-after 200ms")
	c.AwaitHealthy()
	users := harness.StartLoad(t, load.VerifiedOptions{Addrs: []string{c.Proxy()}, Prefix: "members", Clients: 4, Reads: 0.3, Interval: harness.LoadInterval()})
	first, master, epoch := c.State().Sentinels, c.Master(), c.Epoch()
	sentinels := harness.AddressesOf(first)
	base := freeport.Range(t, 6)
	for i, id := range []string{"x1", "s2", "x3"} {
		old := fmt.Sprint("s", i+1)
		if id == old {
			freeze(t, first[i].PID)
		}
		through := sentinels[(i+1)%3]
		next := joinSentinel(c, id, base+2*i, through)
		if id != old {
			harness.MustDo(t, next.addr, "SENTINEL", "RAFT", "REMOVE", old)
		}
		sentinels[i] = next.addr
		harness.Await(t, 10*time.Second, "the new sentinel's file has the members", func() error {
			return harness.CheckContains(next.file, id+"="+next.raft)
		})
		c.Kill(master)
		c.AwaitRestart(master) // it may be chosen again, and then its new process is the next to be killed
		c.AwaitTopologyAt(sentinels, "a new master serves, with all replicas", func(t *topology.Topology) bool {
			return t.Epoch > epoch && t.Serves() && !t.Degraded && !slices.ContainsFunc(t.Replicas, func(n topology.Node) bool { return !n.Up })
		})
		top, err := c.TopologyOf(sentinels)
		if err != nil {
			t.Fatal(err)
		}
		nodes := c.State().Nodes
		master, epoch = nodes[slices.IndexFunc(nodes, func(p up.Process) bool { return p.Addr == top.Master.Addr })], top.Epoch
	}
	if err := harness.Signal(first[1].PID, syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	for i := range first {
		log := filepath.Join(c.Opts.Dir, fmt.Sprint("s", i+1), "log")
		harness.Await(t, 20*time.Second, "a removed sentinel says so", func() error {
			return harness.CheckContains(log, "was removed from its group")
		})
	}
	harness.FinishLoad(t, "the sentinels are replaced", users)
}

// freeze stops a process until it gets SIGCONT, at the latest at the end of the test.
func freeze(t *testing.T, pid int) {
	t.Helper()
	if err := harness.Signal(pid, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { harness.Signal(pid, syscall.SIGCONT) })
}
