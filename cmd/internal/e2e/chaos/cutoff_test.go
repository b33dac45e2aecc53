package chaos

import (
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/up"
)

// Packets between single components are dropped. Every client is served during each partition, after no more than the
// promised pause. No client gets an error, and the group is healthy afterwards.
func TestWritesContinueDuringSilentCuts(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	harness.Sandboxed(t, func(t *testing.T) {
		f := newFirewall(t)
		c := startTaggedCluster(t, t.TempDir(), harness.Fast+"--consistency session")
		f.track(c.Components())
		endure := func(what string, allowed time.Duration, cut func(master up.Process, epoch uint64)) {
			s := harness.NewScenario(c.Cluster, load.VerifiedOptions{Clients: 2, Reads: 0.3})
			// The pause of a whole load hides a client that hangs while others are served, so each of these has a
			// timeout. Nobody writes the readers' keys, so replicas answer them.
			witnesses := func(reads float64) *load.Verified {
				return harness.StartLoad(t, load.VerifiedOptions{Addrs: []string{c.Proxy()}, Clients: 4, Reads: reads,
					Interval: 20 * time.Millisecond, Timeout: harness.WithSlack(allowed)})
			}
			readers, writers := witnesses(1), witnesses(0)
			harness.AwaitWrites(t, writers, 50)
			cut(c.Master(), c.Epoch())
			s.AwaitWrites(50)
			harness.FinishLoad(t, what+", readers", readers) // waits for each client's last reply
			harness.FinishLoad(t, what+", writers", writers)
			f.mend()
			result := s.Verify()
			s.OnlyErrors(result, nil)
			slowestRead := time.Duration(result.ReadLatency.Max()) * time.Microsecond
			if pause := max(result.WritePause, result.Slowest, slowestRead); pause > harness.WithSlack(allowed) {
				t.Errorf("%s: a pause of %v, where %v is promised", what, pause, allowed)
			}
		}
		endure("the master loses a replica", harness.SilencePause, func(master up.Process, _ uint64) {
			f.drop(direction{master, c.Replicas()[0]})
			c.AwaitProblem("gets no acknowledgements")
		})
		endure("the master loses both replicas", harness.MissingAcksPause, func(master up.Process, _ uint64) {
			replicas := c.Replicas()
			f.drop(direction{master, replicas[0]}, direction{replicas[1], master})
			c.AwaitFailoverFor("unreachable")
		})
		endure("the master loses the proxy", harness.ClosedPortPause, func(master up.Process, epoch uint64) {
			f.drop(direction{c.State().Proxies[0], master})
			c.AwaitEpochPast(epoch)
		})
		endure("the master's data port is closed", harness.ClosedPortPause, func(master up.Process, epoch uint64) {
			f.closePort(master)
			c.AwaitEpochPast(epoch)
		})
		endure("the master loses the sentinels", harness.SilencePause, func(master up.Process, epoch uint64) {
			sentinels := c.State().Sentinels
			f.drop(direction{master, sentinels[0]}, direction{sentinels[1], master}, direction{sentinels[2], master})
			c.AwaitEpochPast(epoch)
		})
		endure("the proxy loses a replica and the leader", harness.SilencePause, func(up.Process, uint64) {
			proxy := c.State().Proxies[0]
			f.drop(direction{proxy, c.Replicas()[0]}, direction{c.Leader(), proxy})
			time.Sleep(harness.SilencePause)
		})
	})
}
