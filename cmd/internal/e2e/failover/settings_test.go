package failover

import (
	"fmt"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/up"
	"holdfast/election/topology"
)

// A group setting changed at one sentinel takes effect and reaches all sentinels, including one
// that restarts with a different value in its flags.
func TestSettingsOfTheGroup(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast+"--failover-timeout 9000")
	c.AwaitHealthy()
	everywhere := func(field, want string) {
		t.Helper()
		for _, s := range c.State().Sentinels {
			harness.Await(t, 20*time.Second, fmt.Sprintf("%s %s at the sentinel %s", field, want, s.Addr), func() error {
				v, err := harness.Do(t, 5*time.Second, s.Addr, "SENTINEL", "MASTER", up.Group)
				if got := v.Pairs()[field].Text; err == nil && got != want {
					err = fmt.Errorf("it is %q", got)
				}
				return err
			})
		}
	}
	everywhere("failover-timeout", "9000")
	first := c.State().Sentinels[0]
	harness.MustDo(t, first.Addr, "SENTINEL", "SET", up.Group, "failover-timeout", "12345", "write-acks", "2")
	everywhere("failover-timeout", "12345")
	everywhere("write-acks", "2")

	victim := c.State().Sentinels[1]
	c.Kill(victim)
	harness.Await(t, 20*time.Second, "the sentinel is back", func() error {
		if c.State().Sentinels[1].PID == victim.PID {
			return fmt.Errorf("it is still process %d", victim.PID)
		}
		return nil
	})
	everywhere("failover-timeout", "12345")
	everywhere("write-acks", "2")

	c.AwaitTopology("writes take two confirmations", func(t *topology.Topology) bool { return t.Serves() && t.WriteAcks == 2 && !t.Degraded })
	harness.MustDo(t, c.Proxy(), "SET", "k", "v")
}
