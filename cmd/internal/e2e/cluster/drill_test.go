package cluster

import (
	"errors"
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

var (
	movedSlots   = flag.Int("cluster.slots", 40, "slots that move to a new shard, and again when it is removed")
	loadInterval = flag.Duration("cluster.interval", 10*time.Millisecond, "pause between the pipelines of a writer")
	elections    = flag.Bool("cluster.elections", false, "let the cluster detect failures itself, and require service within 0.2 s of the promotion")
)

func TestPlannedChangesUnderLoad(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	e := startEndpoint(t)
	load := startLoad(e, "planned")
	moveSlots := func(to *clustertest.Node) {
		for first := 0; first < *movedSlots; first += focusWidth {
			load.focus.Store(int64(first))
			load.awaitProgress()
			// One migration stays open until every writer has had the time to meet it.
			move := e.BeginMove(first, to)
			time.Sleep(2 * *loadInterval)
			move.Finish()
			e.MoveSlots(first+1, first+focusWidth-1, to)
		}
	}
	added := e.AddMaster()
	moveSlots(added)
	e.reload()
	moveSlots(e.Nodes[1])
	e.awaitDrained(added)
	load.awaitProgress()
	e.Remove(added)
	e.Failover(e.ReplicaOf(e.Nodes[1]))

	got := load.finish()
	t.Logf("%d requests while %d slots moved twice; errors: %v", got.requests, *movedSlots, got.failures)
	if len(got.lost)+len(got.staleReads) > 0 {
		t.Errorf("lost writes: %v; wrong reads: %q", got.lost, got.staleReads)
	}
	for failure, n := range got.failures {
		if !strings.HasPrefix(failure, "NOTAPPLIED ") {
			t.Errorf("%d times %s", n, failure)
		}
	}
}

// awaitDrained waits until the proxy knows that n has no slots. Until then it still sends requests there, and
// killing n would be the failure of a master, not a planned change.
func (e *endpoint) awaitDrained(n *clustertest.Node) {
	hasSlots := regexp.MustCompile(`master=` + regexp.QuoteMeta(n.Addr) + `,serving=\d,slots=[1-9]`).MatchString
	harness.Await(e.t, time.Minute, "the proxy has seen the last slot leave", func() error {
		if info := harness.MustDo(e.t, e.Addr(), "INFO", "proxy"); hasSlots(info) {
			return errors.New(info)
		}
		return nil
	})
}

func TestMasterFailsUnderLoad(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	e := startEndpoint(t)
	if *elections {
		e.SetNodeTimeout(2 * time.Second)
	}
	for run := range *harness.ChaosRuns {
		suffix := fmt.Sprintf("(%d)", run+1)
		e.failMaster("kill"+suffix, (*clustertest.Node).Kill, (*clustertest.Node).Restart)
		e.failMaster("freeze"+suffix, (*clustertest.Node).Freeze, (*clustertest.Node).Thaw)
	}
}

// failMaster runs a load while the master of slot 0 fails, is replaced, and returns as a replica.
func (e *endpoint) failMaster(fault string, fail, revive func(*clustertest.Node)) {
	t, master := e.t, e.Owner(0)
	replica := e.ReplicaOf(master)
	load := startLoad(e, fault)
	e.awaitReplication(master, replica)
	fail(master)
	for range 10 { // the other shards keep serving
		harness.MustDo(t, e.Addr(), "INCR", hashTags()[slots-1])
		time.Sleep(*loadInterval)
	}
	if !*elections {
		e.Promote(replica)
	}
	testkit.Eventually(t, "the replica is promoted", replica.IsMaster)
	promoted := time.Now()
	load.awaitProgress()
	delay := time.Since(promoted)
	revive(master)
	e.Settle()

	got := load.finish()
	t.Logf("%s: served %v after the promotion; %d requests, errors: %v; the cluster lost %d writes",
		fault, delay.Round(time.Millisecond), got.requests, got.failures, len(got.lost))
	if *elections && delay > 200*time.Millisecond {
		t.Errorf("%s: service resumed too late", fault)
	}
	if got.failedPipelines > 1 {
		t.Errorf("%s: %d pipelines of one writer had errors, but only one was in flight", fault, got.failedPipelines)
	}
	// A read cannot be repeated if it could see a later write of its pipeline.
	for failure, n := range got.failures {
		if !slices.Contains([]string{"UNKNOWN RPUSH", "UNKNOWN SET", "UNKNOWN MSET", "UNKNOWN LINDEX"}, failure) {
			t.Errorf("%s: %d times %s", fault, n, failure)
		}
	}
	// Replication is asynchronous, so the failed shard may lose its latest writes.
	for _, key := range got.lost {
		if e.Owner(e.Slot(key)) != replica {
			t.Errorf("%s: %s lost a write, although its master did not fail", fault, key)
		}
	}
}
