package operations

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/up"
)

// A group that cannot recover automatically reports that everywhere, and the advice that it gives
// works.

// awaitOutput runs the program until it exits with that status and prints the words.
func awaitOutput(c *harness.Cluster, status int, words string, args ...string) {
	c.T.Helper()
	harness.Await(c.T, 40*time.Second, fmt.Sprintf("holdfast %v exits %d and says %q", args, status, words), func() error {
		out, stderr, got := harness.Execute(c.T, time.Minute, args...)
		if got != status || !strings.Contains(out+stderr, words) {
			harness.Sleep(100) // each attempt costs a process
			return fmt.Errorf("%d: %s%s", got, out, stderr)
		}
		return nil
	})
}

// awaitQuorum waits for the answer of SENTINEL CKQUORUM to hold the words.
func awaitQuorum(c *harness.Cluster, sentinel, words string) {
	c.T.Helper()
	harness.Await(c.T, 40*time.Second, "CKQUORUM says "+words, func() error {
		v, err := harness.Do(c.T, 5*time.Second, sentinel, "SENTINEL", "CKQUORUM", up.Group)
		if !strings.Contains(v.Text, words) {
			return errors.Join(fmt.Errorf("it says %q", v.Text), err)
		}
		return nil
	})
}

// awaitRefusal waits until the proxy, which must refuse every write, has learned the reason from the sentinels.
func awaitRefusal(c *harness.Cluster, reason string) {
	c.T.Helper()
	harness.Await(c.T, 20*time.Second, "the proxy's error says "+reason, func() error {
		v, err := harness.Do(c.T, time.Minute, c.Proxy(), "SET", "k", "v")
		if !strings.HasPrefix(v.Text, "UNAVAILABLE ") {
			c.T.Fatalf("a client got %q, %v", v.Text, err)
		}
		return harness.CheckText(v.Text, reason)
	})
}

// awaitBothHolders waits until the acknowledgements of both replicas count. A replica is connected before they
// do, and until then a failover does not wait for it.
func awaitBothHolders(t *testing.T, sentinel, password string) {
	t.Helper()
	requests := []string{"INFO sentinel"}
	if password != "" {
		requests = []string{"AUTH " + password, "INFO sentinel"}
	}
	testkit.AwaitReply(t, sentinel, ",holders=2,write_acks=1,", requests...)
}

func TestTooManyNodesLost(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast+"--hold-timeout 2s --restart-after 0")
	c.AwaitHealthy()
	awaitBothHolders(t, c.Leader().Addr, "")
	state, master := c.State(), c.Master()
	left := state.Nodes[0]
	for _, n := range state.Nodes {
		if n != master {
			left = n
		}
	}
	for _, n := range state.Nodes { // all at once: none of them may fail over first
		if n != left {
			harness.Signal(n.PID, syscall.SIGSTOP)
		}
	}
	for _, n := range state.Nodes {
		if n != left {
			c.Kill(n)
		}
	}
	const wayOut = "SENTINEL FAILOVER " + up.Group + " FORCE"
	awaitOutput(c, 1, wayOut, "status", "--dir", c.Opts.Dir)
	awaitOutput(c, 1, wayOut, "health", state.Sentinels[0].Addr)
	awaitOutput(c, 1, "no master", "health", c.Proxy())
	awaitOutput(c, 0, "", "health", "--alive", c.Proxy())
	awaitOutput(c, 0, "waits", "health", left.Addr) // a restart by a health check would lose the data that only this node has
	awaitQuorum(c, state.Sentinels[1].Addr, "NOQUORUM 3 usable Sentinels. ")
	awaitQuorum(c, state.Sentinels[1].Addr, wayOut)
	awaitRefusal(c, wayOut)

	harness.MustDo(t, state.Sentinels[2].Addr, strings.Fields(wayOut)...)
	awaitOutput(c, 1, "serving: yes", "status", "--dir", c.Opts.Dir)
	awaitOutput(c, 1, "problem (copies-missing)", "status", "--dir", c.Opts.Dir)
	awaitOutput(c, 0, "", "health", c.Proxy())
	awaitQuorum(c, state.Sentinels[1].Addr, "OK 3 usable Sentinels. ")
	if got := harness.MustDo(t, c.Proxy(), "SET", "k", "v"); got != "OK" {
		t.Errorf("SET: %s", got)
	}
}

func TestNodeLostInAPowerCut(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast)
	c.AwaitHealthy()
	awaitBothHolders(t, c.Leader().Addr, "")
	state := c.State()
	lost := state.Nodes[1]
	s := &harness.Scenario{Cluster: c}
	defer s.Thaw()
	s.Freeze(up.Process{PID: c.Cmd.Process.Pid}) // up must not restart the node before its directory is gone
	for _, n := range state.Nodes {
		c.Kill(n)
	}
	if err := errors.Join(os.Rename(lost.Dir, lost.Dir+".gone"), os.WriteFile(lost.Dir, nil, 0o600)); err != nil {
		t.Fatal(err) // up cannot start it again
	}
	s.Thaw()
	const wayOut = "SENTINEL FAILOVER " + up.Group + " FORCE"
	awaitOutput(c, 1, wayOut, "status", "--dir", c.Opts.Dir)
	awaitOutput(c, 1, lost.Addr, "status", "--dir", c.Opts.Dir)
	harness.MustDo(t, state.Sentinels[0].Addr, strings.Fields(wayOut)...)
	awaitOutput(c, 0, "stable", "status", "--dir", c.Opts.Dir)
	if got := harness.MustDo(t, c.Proxy(), "SET", "k", "v"); got != "OK" {
		t.Errorf("SET: %s", got)
	}
}

func TestTooManySentinelsLost(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast+"--hold-timeout 2s --restart-after 0")
	c.AwaitHealthy()
	state, master := c.State(), c.Master()
	harness.Await(t, 20*time.Second, "the last sentinel has been up for 3 s: health is patient with one that has had no leader since its start", func() error {
		if up, _ := strconv.Atoi(resp.ParseInfo(harness.MustDo(t, state.Sentinels[2].Addr, "INFO", "server"))["uptime_in_seconds"]); up < 3 {
			return fmt.Errorf("%d s", up)
		}
		return nil
	})
	for _, s := range state.Sentinels[:2] {
		harness.Signal(s.PID, syscall.SIGSTOP)
	}
	const missing = "1 of 3 sentinels run, and 2 are needed"
	awaitOutput(c, 1, missing, "status", "--dir", c.Opts.Dir) // the master serves, and nobody would replace it
	awaitOutput(c, 1, "start s1 ", "health", state.Sentinels[2].Addr)
	awaitOutput(c, 0, "", "health", c.Proxy())
	c.Kill(master)
	awaitOutput(c, 1, missing, "status", "--sentinel", state.Sentinels[2].Addr)
	awaitOutput(c, 1, "raft hears 1 of 3 sentinels: start or replace s1 (", "status", "--sentinel", state.Sentinels[2].Addr)
	awaitQuorum(c, state.Sentinels[2].Addr, "NOQUORUM 1 usable Sentinels. Not enough available Sentinels to reach the specified quorum for this master. "+
		"Not enough available Sentinels to reach the majority and authorize a failover. "+missing)
	awaitRefusal(c, missing)
	for _, s := range state.Sentinels[:2] {
		harness.Signal(s.PID, syscall.SIGCONT)
	}
	awaitOutput(c, 0, "stable", "status", "--dir", c.Opts.Dir)
	awaitOutput(c, 0, "", "health", state.Sentinels[2].Addr)
	awaitOutput(c, 0, "", "health", c.Proxy()) // it may learn of the new master later than hold-timeout allows
	if got := harness.MustDo(t, c.Proxy(), "SET", "k", "v"); got != "OK" {
		t.Errorf("SET: %s", got)
	}
}
