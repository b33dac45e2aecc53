package operations

import (
	"flag"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/load"
)

var switchovers = flag.Int("switchovers", 4, "how many switchovers TestSwitchoversReachTheNamedNode makes")

func TestSwitchoversReachTheNamedNode(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, "--down-after-milliseconds 20000")
	s := harness.NewScenario(c, load.VerifiedOptions{Clients: 8, Interval: harness.LoadInterval()})
	switchTo := func(addr string, status int, says string) string {
		t.Helper()
		out, errs, got := harness.Execute(t, 2*time.Minute, "switchover", "--dir", c.Opts.Dir, "--to", addr)
		if got != status || !strings.Contains(out+errs, says) {
			t.Fatalf("--to %s exits %d, want %d and %q:\n%s%s", addr, got, status, says, out, errs)
		}
		return out
	}
	nodes := append(c.Replicas(), c.Master())
	var pauses []int
	for i := range *switchovers {
		to := nodes[i%len(nodes)].Addr
		s.AwaitWrites(100)
		out := switchTo(to, 0, to+" is the master instead of")
		ms, err := strconv.Atoi(strings.TrimSuffix(regexp.MustCompile(`\d+ ms`).FindString(out), " ms"))
		if pauses = append(pauses, ms); err != nil || c.Master().Addr != to {
			t.Fatalf("the master is %s after: %s", c.Master().Addr, out)
		}
	}
	t.Logf("the pauses in ms: %v", slices.Sorted(slices.Values(pauses)))

	epoch := c.Epoch()
	switchTo(c.Master().Addr, 0, "already the master")
	switchTo("127.0.0.1", 1, "has several nodes")
	if c.Epoch() != epoch {
		t.Error("a refused switchover has begun an epoch")
	}
	s.OnlyErrors(s.Verify(), nil)
}

func TestOnlyACleanStopIsShownAsStopped(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	s := &scene{t: t}
	s.serve(3)
	own, other := s.master(), s.replicas()[0]
	isStopped := func() {
		t.Helper()
		own.awaitStatus(other.host+` (is|has been) stopped.*The group serves`, other.addr("node")+` +– +stopped`)
	}
	other.process.Stop(t.Context(), time.Minute)
	isStopped()
	if out, status := own.tool("switchover", "--to", other.host); status != 1 || !strings.Contains(out, "nothing was changed") {
		t.Errorf("a switchover to it exits %d: %s", status, out)
	}
	if out, _ := own.tool("status", "--history"); !strings.Contains(out, other.addr("node")+": stopped") {
		t.Errorf("the history lacks the stop:\n%s", out)
	}

	pid := own.pid("sentinel")
	own.signal("sentinel", syscall.SIGTERM)
	s.await("the sentinel has restarted", func() bool { now := own.pid("sentinel"); return now != pid && now != 0 })
	own.awaitStatus("quorum: yes")
	isStopped()

	other.start()
	s.awaitWhole()
	s.detectFailures()
	s.must(other.process.Signal(syscall.SIGKILL)) // its components then get SIGTERM
	own.awaitStatus(other.host + ` (is|has been) down`)
}
