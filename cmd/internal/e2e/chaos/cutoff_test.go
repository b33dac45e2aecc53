package chaos

import (
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/load"
)

// Packets are dropped while the sentinels still reach every control port. Writes continue during
// each partition, no client gets an error, and the group is healthy afterwards.
func TestWritesContinueDuringSilentCuts(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	harness.Sandboxed(t, func(t *testing.T) {
		f := newFirewall(t)
		c := startTaggedCluster(t, t.TempDir(), harness.Fast)
		f.track(c.Components())
		s := harness.NewScenario(c.Cluster, load.VerifiedOptions{Clients: 2, Reads: 0.3})
		for _, cut := range []func(){
			func() {
				f.drop(direction{c.Master(), c.Replicas()[0]})
				c.AwaitProblem("gets no acknowledgements")
			},
			func() {
				master, replicas := c.Master(), c.Replicas()
				f.drop(direction{master, replicas[0]}, direction{replicas[1], master})
				c.AwaitFailoverFor("unreachable")
			},
			func() {
				epoch := c.Epoch()
				f.drop(direction{c.State().Proxies[0], c.Master()})
				c.AwaitEpochPast(epoch)
			},
			func() {
				epoch := c.Epoch()
				f.closePort(c.Master())
				c.AwaitEpochPast(epoch)
			},
		} {
			c.AwaitHealthy()
			cut()
			s.AwaitWrites(50)
			f.mend()
		}
		s.Verify()
	})
}
