package failover

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/up"
	"holdfast/election/topology"
)

// newSentinel is a sentinel that joined a running group.
type newSentinel struct {
	addr, raft, file string
	out              *harness.SafeBuffer
}

// joinSentinel starts a sentinel that joins through another one. Its file names no members, but
// its own id and address.
func joinSentinel(c *harness.Cluster, id string, port int, through string) *newSentinel {
	c.T.Helper()
	dir := c.T.TempDir()
	s := &newSentinel{addr: harness.Local(port), raft: harness.Local(port + 1), file: filepath.Join(dir, "sentinel.toml"), out: new(harness.SafeBuffer)}
	text := fmt.Sprintf("port = %d\ndir = %q\n[raft]\nid = %q\nadvertise = %q\n[[monitor]]\nname = %q\nmaster = %q\n",
		port, dir, id, s.raft, up.Group, c.State().Nodes[0].Addr)
	if err := os.WriteFile(s.file, []byte(text), 0o600); err != nil {
		c.T.Fatal(err)
	}
	s.start(c, "--join", through)
	harness.Await(c.T, 30*time.Second, id+" has joined", func() error {
		if !strings.Contains(s.out.String(), "This sentinel has joined") {
			return fmt.Errorf("it says:\n%s", s.out)
		}
		return nil
	})
	return s
}

func (s *newSentinel) start(c *harness.Cluster, flags ...string) (stop func()) {
	c.T.Helper()
	cmd := exec.Command(harness.Program(), append([]string{"sentinel", s.file}, flags...)...)
	cmd.Stdout, cmd.Stderr = s.out, s.out
	p, err := child.Start(cmd)
	if err != nil {
		c.T.Fatal(err)
	}
	stop = func() { p.Stop(c.T.Context(), 10*time.Second) }
	c.T.Cleanup(func() {
		stop()
		if c.T.Failed() {
			c.T.Logf("the sentinel at %s said:\n%s", s.addr, s.out)
		}
	})
	return stop
}

// TestSentinelsAreReplaced replaces all sentinels of a group at new addresses, one by one, and
// kills the master after each step. One is replaced under its own id while it is frozen. The
// clients and their proxy notice nothing, though no sentinel is left that the proxy was started
// with.
func TestSentinelsAreReplaced(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	c := harness.StartCluster(t, harness.Fast+"--restart-after 200ms")
	c.AwaitHealthy()
	users, err := load.StartVerified(t.Context(), load.VerifiedOptions{Addrs: []string{c.Proxy()}, Prefix: "members", Clients: 4, Reads: 0.3, Interval: harness.LoadInterval()})
	if err != nil {
		t.Fatal(err)
	}
	defer users.Stop()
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
			if b, err := os.ReadFile(next.file); err != nil || !strings.Contains(string(b), id+"="+next.raft) {
				return fmt.Errorf("%s, %v", b, err)
			}
			return nil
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
			if b, err := os.ReadFile(log); err != nil || !strings.Contains(string(b), "was removed from its group") {
				return fmt.Errorf("%s does not, %v", log, err)
			}
			return nil
		})
	}
	result := users.Stop()
	audit, err := users.Audit(t.Context())
	if err != nil || !audit.Clean() || len(result.Errors) > 0 {
		t.Errorf("%v, errors %v, %v", audit, result.Errors, err)
	}
	t.Logf("%d writes, the longest pause %v", result.Writes, result.WritePause.Round(time.Millisecond))
}

// freeze stops a process until it gets SIGCONT, at the latest at the end of the test.
func freeze(t *testing.T, pid int) {
	t.Helper()
	if err := harness.Signal(pid, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { harness.Signal(pid, syscall.SIGCONT) })
}
