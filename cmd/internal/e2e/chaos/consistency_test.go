package chaos

import (
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/sim/workload"
	"holdfast/cmd/internal/up"
)

// With one proxy, replicas serve the reads, and yet each client sees every result that another has received.
func TestReadsThroughOneProxyAreLinearizable(t *testing.T) {
	checkConsistency(t, "session", "--consistency session --proxy.event-loops 2")
}

// A replaced master that resumes must not return stale data.
func TestStrongReadsAreLinearizable(t *testing.T) {
	checkConsistency(t, "strong", "--consistency strong --proxies 2")
}

// checkConsistency runs the workload while one master is killed, and the next freezes.
func checkConsistency(t *testing.T, consistency, flags string) {
	testkit.Long(t)
	harness.Parallel(t)
	s := &harness.Scenario{Cluster: harness.StartCluster(t, harness.Fast+flags)}
	defer s.Thaw()
	for range *harness.ChaosRuns {
		w := startWorkload(s.Cluster, consistency, 4*time.Millisecond)
		for _, fail := range []func(up.Process){s.Kill, func(p up.Process) { s.Freeze(p) }} {
			endLag := harness.Throttle(15*time.Millisecond, s.Replicas()[0].PID) // only a replica that lags can give a stale read
			w.AwaitRequests(1500)
			endLag()
			epoch, master := s.Epoch(), s.Master()
			w.Burst()
			fail(master)
			s.AwaitEpochPast(epoch)
			w.AwaitRequests(20)
			s.Thaw()
			s.AwaitHealthy()
		}
		w.Verify(workload.Facts{})
	}
}

// startWorkload starts the clients at all proxies, once the group is healthy.
func startWorkload(c *harness.Cluster, consistency string, think time.Duration) *harness.Workload {
	c.AwaitHealthy()
	proxies := harness.AddressesOf(c.State().Proxies)
	target := workload.Target{Endpoints: func() []string { return proxies }, Consistency: consistency}
	return harness.StartWorkload(c.T, *chaosSeed, think, target)
}
