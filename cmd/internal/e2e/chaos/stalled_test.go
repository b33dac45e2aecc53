package chaos

import (
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/election/topology"
)

// A master that is stuck in one command is replaced, and only that command fails. The old master restarts by itself.
// A retry causes the next failover at once.
func TestStuckMasterIsReplacedAndRestarts(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast+"--enable-debug-command yes --busy-command-limit 1s --busy-script-limit 1s --shared-connections 1 --down-after-milliseconds 5000")
	c.AwaitHealthy()
	incr, endless := []string{"INCR", "n"}, []string{"DEBUG", "SLEEP", "600"}
	first := c.Master()
	short := []string{"DEBUG", "SLEEP", "0.3"}
	script := []string{"EVAL", "while true do end", "0"} // killed a second after its own limit
	harness.WantNext(t, "work that is no fault", harness.Pipelined(t, first.Addr, short, short, short, short, short, script), "OK", "OK", "OK", "OK", "OK", "-ERR Script killed")
	if c.Master() != first {
		t.Fatal("the master was replaced for a pipeline or a script")
	}

	replies := harness.Pipelined(t, c.Proxy(), incr, endless, incr)
	harness.WantNext(t, "its client", replies, "1", "-UNKNOWN ", "2")
	c.AwaitFailoverFor("stuck")
	c.AwaitHealthy()

	second := c.Master()
	harness.WantNext(t, "the retry", harness.Pipelined(t, c.Proxy(), endless, incr), "-UNKNOWN ", "3")
	c.AwaitHealthy()
	if c.Master().Addr == second.Addr {
		t.Error("the second master was not replaced")
	}
	for _, old := range []string{first.Addr, second.Addr} {
		harness.AwaitValue(t, old, "n", "3")
	}
}

func TestThrottledMasterIsReplaced(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast+"--down-after-milliseconds 3000")
	c.AwaitHealthy()
	harness.MustDo(t, c.Proxy(), "SET", "k", "kept")
	slow := c.Master()
	defer harness.Throttle(290*time.Millisecond, slow.PID)()
	c.AwaitFailoverFor("throttled")
	harness.AwaitValue(t, c.Proxy(), "k", "kept")
	c.AwaitTopology("another node is the master", func(t *topology.Topology) bool { return t.Serves() && t.Master.Addr != slow.Addr })
}
