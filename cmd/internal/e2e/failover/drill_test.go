package failover

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/drill"
	"holdfast/cmd/internal/e2e/harness"
)

// judgment holds the limits that a drill must meet.
type judgment struct {
	pause float64 // ms
}

func (j judgment) check(t *testing.T, all []drill.Outcome) {
	t.Helper()
	// A stall of the machine does not affect every run.
	least := slices.MinFunc(all, func(a, b drill.Outcome) int { return cmp.Compare(a.Pause, b.Pause) })
	if least.Pause > j.pause**harness.DrillSlack {
		t.Errorf("the shortest pause was %.0f ms; at most %.0f are promised, and %v times that passes here", least.Pause, j.pause, *harness.DrillSlack)
	}
	for _, o := range all {
		if !o.Clean() {
			t.Errorf("run %d: %d lost, %d doubled, %d refused but applied, %d out of order, %d stale: %v",
				o.Run, o.Lost, o.Doubled, o.RefusedApplied, o.Reordered, o.Stale, o.Examples)
		}
		if o.Acknowledged == 0 {
			t.Errorf("run %d proves nothing: no write was acknowledged", o.Run)
		}
		if len(o.Errors) > 0 {
			t.Errorf("run %d: clients saw errors: %v", o.Run, o.Errors)
		}
	}
}

func runs() string { return fmt.Sprintf("--duration 300ms --runs %d", *harness.DrillRuns) }

func TestKillMaster(t *testing.T) {
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast)
	judgment{pause: 1500}.check(t, c.Drill("kill-master", runs()))
}

func TestFreezeMaster(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast)
	judgment{pause: 2500}.check(t, c.Drill("freeze-master", runs()))
}

func TestSwitchover(t *testing.T) {
	c := harness.StartCluster(t, harness.Fast)
	judgment{pause: 300}.check(t, c.Drill("switchover", runs()))
}

func TestKillLeadingSentinel(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast)
	judgment{pause: 300}.check(t, c.Drill("kill-sentinel", runs()))
}

// Two proxies share the load, and half of it are reads.
func TestKillMasterBehindTwoProxies(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast+"--proxies 2")
	judgment{pause: 1500}.check(t,
		c.Drill("kill-master", "--duration 300ms --runs 1 --reads 0.5 --writers 32"))
}
