package failover

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/up"
)

// A sentinel simulates a crash at a given step of a failover, and the others complete the
// failover.
func TestSimulatedFailures(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast)
	for _, step := range []string{"crash-after-election", "crash-after-promotion"} {
		c.AwaitHealthy()
		before := c.State().Sentinels
		for _, s := range before { // only the leader gets there
			harness.MustDo(t, s.Addr, "SENTINEL", "SIMULATE-FAILURE", step)
		}
		old := c.Master()
		harness.Await(t, 20*time.Second, "the leader has a replica to promote", func() error {
			_, err := harness.Do(t, 20*time.Second, before[0].Addr, "SENTINEL", "FAILOVER", up.Group)
			if err != nil && !strings.HasPrefix(err.Error(), "NOGOODSLAVE") && !strings.HasPrefix(err.Error(), "INPROG Failover cannot begin") {
				t.Log(err) // the leader may crash before it replies
				return nil
			}
			return err
		})
		harness.Await(t, 30*time.Second, "a sentinel died "+step, func() error {
			if slices.Equal(c.State().Sentinels, before) {
				return errors.New("all live")
			}
			return nil
		})
		harness.Await(t, 30*time.Second, "another master after a "+step, func() error {
			if c.Master().Addr == old.Addr {
				return errors.New("still the old one")
			}
			return nil
		})
		for _, s := range c.State().Sentinels {
			harness.AwaitDo(t, 30*time.Second, s.Addr, "SENTINEL", "SIMULATE-FAILURE", "help") // which sets none
		}
	}
	c.AwaitHealthy()
	harness.MustDo(t, c.Proxy(), "SET", "k", "v")
}
