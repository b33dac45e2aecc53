package failover

import (
	"fmt"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// Half reads, half writes: most reads are served by replicas, and none misses a
// write that its own connection made.
func TestReadsReachReplicasAndMissNoOwnWrite(t *testing.T) {
	testkit.Long(t)
	c := harness.StartCluster(t, "--consistency session")
	c.AwaitHealthy()
	v := startLoadOf(t, c, 16, 0.5, 0)
	// A replica that is briefly descheduled lags, and correctly serves no reads.
	harness.Await(t, time.Minute, "60 % of the reads of some time are served by replicas", func() error {
		beforeReplica, beforeMaster := harness.ProxyReads(t, c, "replica"), harness.ProxyReads(t, c, "master")
		harness.AwaitWrites(t, v, 5000)
		replica, master := harness.ProxyReads(t, c, "replica")-beforeReplica, harness.ProxyReads(t, c, "master")-beforeMaster
		share := float64(replica) / float64(max(replica+master, 1))
		t.Logf("%.1f %% of %d reads at replicas", 100*share, replica+master)
		if share < 0.6 {
			return fmt.Errorf("%.1f %% are", 100*share)
		}
		return nil
	})
	res := v.Stop()
	checkAudit(t, v)
	if len(res.Errors) != 0 {
		t.Errorf("clients saw %v", res.Errors)
	}
}

// WAIT through a proxy covers all writes of its session, on any node connection, and respects
// its timeout.
func TestWaitThroughAProxy(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, "--write-acks 0 --down-after-milliseconds 5000")
	c.AwaitHealthy()
	s := &harness.Scenario{Cluster: c}
	t.Cleanup(func() { s.Thaw() })
	conn := harness.Dial(t, c.Proxy(), client.Options{Timeout: time.Minute})
	expect := func(want int64, args ...string) {
		t.Helper()
		if v, err := conn.Do(t.Context(), args...); err != nil || v.Int != want {
			t.Fatalf("%v answered %v, %v; want %d", args, v, err, want)
		}
	}
	for range 3 {
		expect(0, "SET", "k", "1")
		expect(2, "WAIT", "2", "0")
		s.Freeze(c.Replicas()...)
		expect(0, "SET", "k", "2")
		expect(0, "WAIT", "1", "200")
		s.Thaw()
		expect(2, "WAIT", "2", "0")
	}
	v, err := conn.Do(t.Context(), "WAITAOF", "0", "0", "0")
	if err != nil || len(v.Elems) != 2 {
		t.Fatal(v, err)
	}
}
