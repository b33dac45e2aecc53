package chaos

import (
	"errors"
	"flag"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

var sentinelFsync = flag.Duration("sentinel-fsync", 100*time.Millisecond, "time of an fsync in TestSentinelsOnSlowDisks")

// The master and the leading sentinel are lost together while the other sentinels have slow disks. These
// replace both, a write in flight succeeds, and status names the disks.
func TestSentinelsOnSlowDisks(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, "")
	c.AwaitHealthy()
	harness.MustDo(t, c.Proxy(), "SET", "n", "1")
	master, leader := c.Master(), c.Leader()
	for _, p := range c.State().Sentinels {
		if p.PID != leader.PID {
			harness.DelayFsyncs(t.Context(), t, p.PID, *sentinelFsync)
		}
	}
	s := &harness.Scenario{Cluster: c}
	defer s.Thaw()
	s.Freeze(leader, master) // up would restart them after a kill
	began := time.Now()
	if v, err := harness.Do(t, time.Minute, c.Proxy(), "INCR", "n"); err != nil || v.Int != 2 {
		t.Fatalf("INCR was answered %v, %v", v, err)
	}
	t.Logf("the write waited for %v", time.Since(began))
	s.Thaw()
	harness.Await(t, 20*time.Second, "status names the disks", func() error {
		if out, _, _ := harness.Execute(t, time.Minute, "status", "--dir", c.Opts.Dir); !strings.Contains(out, "notice (raft-disk-slow)") {
			return errors.New(out)
		}
		return nil
	})
}
