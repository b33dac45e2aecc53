package backup

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// Each build of 0.1.0 ignores the record hf:backup, in the stream and in its append-only file. While it is the master,
// nothing is backed up: `status` says so, and that time is a gap.
func TestOldReleasesInAGroupThatBacksUp(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for _, released := range harness.ReleasesWithout(t, harness.Backup) {
		t.Run(filepath.Base(released), func(t *testing.T) {
			t.Parallel()
			g := startGroup(t, groupOptions{released: released})
			old := g.nodes[len(g.nodes)-1]
			g.checkReplicates(old)
			g.checkGapOfMaster(old)
		})
	}
}

// A group that is upgraded node by node continues the backup of a release, without a gap or a second writer.
func TestUpgradedGroupContinuesItsBackup(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	harness.EachRecentRelease(t, continueBackupOf)
}

func TestUpgradedGroupContinuesTheBackupOfAnOldRelease(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	continueBackupOf(t, harness.ReleasesWith(t, harness.Backup)[0])
}

func continueBackupOf(t *testing.T, released string) {
	g := startGroup(t, groupOptions{program: released})
	g.clients.start()
	g.clients.flush()
	time.Sleep(time.Second)
	g.switchOver(g.others(g.master())...)
	upgraded := time.Now()
	g.upgradeNodes()
	time.Sleep(time.Second)
	g.clients.awaitWrites()
	g.clients.stop()
	g.awaitStored()
	g.checkContinued(upgraded)
}

// upgradeNodes restarts each node with the program under test, the master last.
func (g *group) upgradeNodes() {
	master := g.master()
	for _, node := range append(g.others(master), master) {
		g.awaitWhole()
		g.switchOver(g.others(node)...)
		g.shutDown(node)
		node.Program = ""
		g.start(node)
	}
	g.awaitWhole()
}

// checkContinued requires that the release's snapshot is still the only one, and restores every second since.
func (g *group) checkContinued(upgraded time.Time) {
	listed := g.store.list()
	if len(listed) != 1 || listed[0].Snapshots != 1 || !listed.periods().contain(upgraded) {
		g.t.Fatalf("want one range with one snapshot around %s, got\n%s", target(upgraded), listed)
	}
	for _, second := range listed.periods()[0].seconds() {
		g.mustRestore(target(second), g.clients.history.at(second))
	}
	g.checkOneWriter()
	g.store.mustVerify()
	g.checkReplace(g.store.source, g.lastFlush(), noRefusal)
}

var complaint = regexp.MustCompile(`(?im)^.*(unfit|unknown command|hf:backup|level=error).*$`)

func (g *group) checkReplicates(old *harness.Service) {
	fullResyncs := g.info(g.master())["sync_full"]
	g.clients.writeFor(time.Second)
	g.awaitSameData(old)
	g.shutDown(old)
	g.clients.writeFor(0)
	g.start(old)
	g.awaitWhole()
	g.awaitSameData(old)
	if now := g.info(g.master())["sync_full"]; now != fullResyncs {
		g.t.Errorf("the number of full resyncs has risen from %s to %s", fullResyncs, now)
	}
	log, err := os.ReadFile(old.Log)
	if line := complaint.Find(log); err != nil || line != nil {
		g.t.Errorf("the release has logged %q (%v)", line, err)
	}
}

func (g *group) awaitSameData(replica *harness.Service) {
	g.t.Helper()
	g.await("the replica has the master's offset", func() error {
		if got, want := g.info(replica)["master_repl_offset"], g.info(g.master())["master_repl_offset"]; got != want {
			return fmt.Errorf("it has %s, not %s", got, want)
		}
		return nil
	})
	if diff := g.stateOf(replica).difference(g.clients.history.last); diff != "" {
		g.t.Fatalf("at the replica:\n%s", diff)
	}
}

func (g *group) checkGapOfMaster(old *harness.Service) {
	g.awaitStored()
	g.clients.start()
	harness.MustDo(g.t, address(old), "CONFIG", "SET", "replica-priority", "1")
	g.switchOver(old)
	g.clients.awaitWrites()
	inGap := time.Now().Truncate(time.Second).Add(time.Second)
	g.await("status reports that nothing is backed up", func() error {
		if said := g.status(); !noBackup.MatchString(said) {
			return fmt.Errorf("it says:\n%s", said)
		}
		return nil
	})
	time.Sleep(time.Until(inGap))
	g.clients.awaitWrites()
	g.switchOver(g.others(old)...)
	time.Sleep(time.Second)
	g.clients.awaitWrites()
	g.clients.stop()
	g.awaitStored()
	if said := g.status(); noBackup.MatchString(said) {
		g.t.Errorf("the backup has resumed, but status says:\n%s", said)
	}

	listed := g.store.list()
	if len(listed) != 2 || listed.periods().contain(inGap) {
		g.t.Fatalf("want two ranges with %s between them, got\n%s", target(inGap), listed)
	}
	g.mustRefuse(inGap, listed)
	for _, second := range []time.Time{listed[0].To, listed[1].From, listed[1].To} {
		g.mustRestore(target(second), g.clients.history.at(second))
	}
}

var noBackup = regexp.MustCompile(`backup-stopped`)

func (g *group) status() string {
	stdout, stderr, _ := harness.Execute(g.t, time.Minute, "status", "--sentinel", address(g.sentinel))
	return strings.TrimSpace(stdout + stderr)
}
