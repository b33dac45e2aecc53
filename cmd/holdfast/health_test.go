package main_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/cmd/internal/up"
)

// healthz returns a function that waits until /healthz of a process answers with a status and a text.
func healthz(t *testing.T, p up.Process) func(want string) {
	admin, err := adminAddr(t, p)
	if err != nil {
		t.Fatal(err)
	}
	return func(want string) {
		t.Helper()
		await(t, time.Minute, "/healthz answers "+want, func() error {
			got, err := tryGet("http://" + admin + "/healthz")
			if err != nil {
				got = err.Error()
			}
			if !strings.HasPrefix(got, want) {
				return fmt.Errorf("it answers %s", got)
			}
			return nil
		})
	}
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
	t.Parallel()
	const fails = "503 Service Unavailable: "
	c := startCluster(t, "--enable-debug-command yes --busy-command-limit 1s --hold-timeout 500ms")
	c.awaitWhole()
	state := c.state()
	sentinel, node := state.Sentinels[0], c.master()
	if sentinel == c.leader() {
		sentinel = state.Sentinels[1]
	}
	ofSentinel, ofNode := healthz(t, sentinel), healthz(t, node)
	ofNode("ok")

	limitFiles(t, sentinel, 0)
	defer c.kill(node)
	pipelined(t, node.Addr, []string{"DEBUG", "SLEEP", "600"}) // the failover makes the sentinel write
	ofNode(fails + "one command has held the engine")
	c.says(1, "did not answer PING", "health", "--timeout", "200ms", node.Addr)
	ofSentinel(fails + "cannot write raft.db")
	c.says(1, "cannot write raft.db", "health", sentinel.Addr)
	limitFiles(t, sentinel, unix.RLIM_INFINITY)
	ofSentinel("ok")
	c.says(0, "", "health", sentinel.Addr)

	c.says(0, "", "health", c.proxy())
	s := &scene{cluster: c}
	defer s.thaw()
	s.freeze(state.Nodes...)
	c.says(1, "reaches no master: UNAVAILABLE", "health", c.proxy())
}
