package operations

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/up"
)

// healthz returns a function that waits until /healthz of a process answers with a status and a text.
func healthz(t *testing.T, p up.Process) func(want string) {
	admin, err := harness.AdminAddr(t, p)
	if err != nil {
		t.Fatal(err)
	}
	return func(want string) { awaitAnswer(t, admin+"/healthz", strings.HasPrefix, want) }
}

// awaitAnswer waits until the answer of an admin port matches want. An error begins with its status.
func awaitAnswer(t *testing.T, url string, matches func(got, want string) bool, want string) {
	t.Helper()
	harness.Await(t, time.Minute, url+" answers "+want, func() error {
		got, err := harness.Get("http://" + url)
		if err != nil {
			got = err.Error()
		}
		if !matches(got, want) {
			return fmt.Errorf("it answers %s", got)
		}
		return nil
	})
}

// limitFiles makes every write of a process to a file fail beyond an offset.
func limitFiles(t *testing.T, p up.Process, offset uint64) {
	t.Helper()
	if err := unix.Prlimit(p.PID, unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: offset, Max: unix.RLIM_INFINITY}, nil); err != nil {
		t.Fatal(err)
	}
}

// A sentinel that cannot write its log, a node that one command holds and a proxy that refuses requests
// all fail their health checks.
func TestHealthOfPartialFailures(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	const fails = "503 Service Unavailable: "
	c := harness.StartCluster(t, "--enable-debug-command yes --busy-command-limit 1s --hold-timeout 500ms")
	c.AwaitHealthy()
	state := c.State()
	sentinel := state.Sentinels[0]
	if sentinel == c.Leader() {
		sentinel = state.Sentinels[1]
	}
	ofSentinel := healthz(t, sentinel)

	limitFiles(t, sentinel, 0)
	c.Kill(c.Master()) // the failover makes the sentinel write
	ofSentinel(fails + "cannot write raft.db")
	awaitOutput(c, 1, "cannot write raft.db", "health", sentinel.Addr)
	limitFiles(t, sentinel, unix.RLIM_INFINITY)
	ofSentinel("ok")
	awaitOutput(c, 0, "", "health", sentinel.Addr)

	awaitOutput(c, 0, "", "health", c.Proxy())
	c.AwaitHealthy()
	s := &harness.Scenario{Cluster: c}
	defer s.Thaw()
	s.Freeze(c.State().Nodes...)
	awaitOutput(c, 1, "reaches no master: UNAVAILABLE", "health", c.Proxy())
	s.Thaw()

	c.AwaitHealthy()
	node := c.Master()
	ofNode := healthz(t, node)
	ofNode("ok")
	s.Freeze(state.Sentinels...) // they would restart the node
	defer c.Kill(node)
	harness.Pipelined(t, node.Addr, []string{"DEBUG", "SLEEP", "600"})
	ofNode(fails + "one command has held the engine")
	awaitOutput(c, 1, "did not answer PING", "health", "--timeout", "200ms", node.Addr)
}
