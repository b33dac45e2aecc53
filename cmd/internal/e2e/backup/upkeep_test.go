package backup

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// For fifteen times backup-interval, reads and heartbeats cause no upload, and each node checks the store at most once.
func TestIdleGroupOnlyChecksTheStore(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	g := startGroup(t, groupOptions{})
	g.clients.writeFor(0)
	g.awaitStored()
	const masterAdds = 4                                              // a listing, a header, and two looks at its snapshot
	g.await("three seconds pass with only the checks", func() error { // the first try sees the lease expire
		objects, before := len(g.store.objects()), g.store.relay.requests.Load()
		for end := time.Now().Add(15 * backupInterval); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
			harness.MustDo(t, address(g.proxy), "GET", counter.name)
			harness.MustDo(t, address(g.master()), "GET", counter.name)
		}
		requests, uploads := int(g.store.relay.requests.Load()-before), len(g.store.objects())-objects
		if uploads > 0 || requests > len(g.nodes)+masterAdds {
			return fmt.Errorf("the store got %d requests, and %d objects", requests, uploads)
		}
		return nil
	})
	idle := time.Now()
	g.clients.writeFor(0)
	g.awaitStored()
	g.mustRestore(target(idle), g.clients.history.at(idle.Truncate(time.Second)))
}

func TestLaggingListingIsNoGap(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	g := startGroup(t, groupOptions{backup: []string{"backup-snapshot-interval 1s"}})
	var listings atomic.Int64
	g.store.relay.inject(lagging(&listings))
	testkit.Eventually(t, "the master lists after three snapshots", func() bool { return listings.Load() >= 3 })
	if gaps := g.info(g.master())["holdfast_backup_gaps"]; gaps != "0" {
		t.Errorf("the master has counted %s gaps", gaps)
	}
}

// Objects that are older than backup-retention are deleted, and every second since then can be restored.
func TestRetentionKeepsItsWindow(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	const retention = 3 * time.Second
	g := startGroup(t, groupOptions{backup: []string{"backup-snapshot-interval 1s", fmt.Sprint("backup-retention ", retention)}})
	g.clients.writeFor(0)
	g.awaitStored()
	first := g.store.objects()
	g.clients.start()
	g.await("the first objects are deleted", func() error {
		time.Sleep(500 * time.Millisecond)
		if i := slices.IndexFunc(g.store.objects(), func(o object) bool { return slices.Contains(first, o) }); i >= 0 {
			return errors.New("some are left")
		}
		return nil
	})
	g.clients.stop()
	lastWrite := g.clients.history.writes[len(g.clients.history.writes)-1].sent
	g.awaitStored()
	g.shutDown(g.proxy, g.sentinel)
	g.shutDown(g.nodes...)

	listed := g.store.list()
	if len(listed) != 1 || listed[0].From.After(time.Now().Add(time.Second-retention)) || listed[0].To.Before(lastWrite.Truncate(time.Second)) {
		t.Fatalf("want one range with the %v before %s, got\n%s", retention, clock(time.Now()), listed)
	}
	for _, second := range listed.periods()[0].seconds() {
		g.mustRestore(target(second), g.clients.history.at(second))
	}
	g.store.mustVerify()
}

// By the master's clock all objects are too old, but not by the store's.
func TestWrongClockPrunesNothing(t *testing.T) {
	testkit.Long(t)
	if runtime.GOARCH != "amd64" {
		t.Skip("clocks can be set only on amd64")
	}
	harness.Parallel(t)
	g := startGroup(t, groupOptions{backup: []string{"backup-snapshot-interval 1s", "backup-retention 10m"}})
	g.clients.start()
	g.awaitSnapshots(2, time.Time{})
	before := g.store.objects()
	g.setClock(g.master(), 14*time.Minute) // S3 refuses requests from 15 minutes on
	g.awaitSnapshots(3, time.Now().Add(13*time.Minute))
	g.clients.stop()
	after := g.store.objects()
	for _, o := range before {
		if !slices.Contains(after, o) {
			t.Errorf("%s was deleted", o.name)
		}
	}
}

// awaitSnapshots waits until the store has n snapshots whose names have a time after the given one.
func (g *group) awaitSnapshots(n int, after time.Time) {
	g.t.Helper()
	g.await(fmt.Sprintf("the store has %d snapshots", n), func() error {
		time.Sleep(500 * time.Millisecond)
		if found := slices.DeleteFunc(g.store.objects(), func(o object) bool { return !o.isSnapshot() || !o.time.After(after) }); len(found) < n {
			return fmt.Errorf("it has %d", len(found))
		}
		return nil
	})
}
