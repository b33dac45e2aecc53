package backup

import (
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// A group that is upgraded node by node continues the backup of the previous release, without a gap or a second writer.
func TestUpgradedGroupContinuesItsBackup(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	released := harness.PreviousRelease(t)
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
