package backup

import (
	"path"
	"slices"
	"strings"
	"time"
)

// lockObjects leaves the master in doubt about uploads that it cannot repeat. The backup must continue under the lock.
func (g *generator) lockObjects() {
	g.store.relay.inject(locking(g.store, losingReplies(exchange.uploads)))
	defer g.store.relay.mend()
	g.pause(time.Second)
	g.settle()
	g.checkRestore(g.store.with(losingReplies(exchange.downloads)), g.anyMoment(), noRefusal)
	g.clients.start()
}

// throttle outlasts a few quick retries, first of the master and then of a restore.
func (g *generator) throttle() {
	g.store.relay.inject(throttling(exchange.uploads, 2*time.Second))
	defer g.store.relay.mend()
	g.pause(2 * time.Second)
	g.settle()
	g.checkRestore(g.store.with(throttling(pick(g.random, exchange.downloads, exchange.lists), 6*time.Second)), g.anyMoment(), noRefusal)
	g.clients.start()
}

// listSlowly has a new master and a restore wait for longer than other requests may take.
func (g *generator) listSlowly() {
	const delay = 11 * time.Second
	g.settle()
	g.store.relay.inject(listingSlowly(delay))
	defer g.store.relay.mend()
	g.switchMaster()
	g.checkRestore(g.store.with(listingSlowly(delay)), g.anyMoment(), noRefusal)
	g.clients.start()
	g.settle()
	g.clients.start()
}

// freezeObjects makes the objects of former masters unreadable. That must stop neither the next master, nor the
// restore of a time after a newer snapshot.
func (g *generator) freezeObjects() {
	g.switchMaster()
	snapshot := g.takeSnapshot()
	fault := archiving(slices.DeleteFunc(g.store.objects(), func(o object) bool { return path.Dir(o.name) == path.Dir(snapshot.name) }))
	warm := snapshot.time.Add(time.Second)
	g.store.relay.inject(fault)
	defer g.store.relay.mend()
	pick(g.random, g.killMaster, g.switchMaster)()
	time.Sleep(time.Until(warm))
	g.settle()

	partlyCold := g.store.with(fault)
	g.checkRestore(partlyCold, g.latest(), noRefusal)
	g.checkRestore(partlyCold, g.second(warm), noRefusal)
	g.checkRestore(partlyCold, g.anyMoment(), namesCold)
	if g.history.beforeLastFlush() >= 0 {
		g.checkRestore(partlyCold, g.lastFlush(), namesCold)
	}
	g.clients.start()
}

// loseObject removes an object that `latest` needs, when no snapshot is due. This master or the next must notice
// that. The object returns afterwards, for the checks at the end.
func (g *generator) loseObject() {
	defer g.configure("backup-snapshot-interval", "24h")()
	snapshot := g.takeSnapshot()
	segment := g.awaitUpload("a segment", func(o object) bool { return o.from > snapshot.to && o.from < o.to })
	g.awaitUpload("another segment", func(o object) bool { return o.to > segment.to })
	lost := []object{segment}
	if g.random.IntN(3) == 0 {
		lost = g.store.snapshots()
	}
	g.note("%d are lost, such as %s", len(lost), lost[0].name)
	for _, o := range lost {
		defer g.store.remove(o)()
	}
	if g.random.IntN(2) == 0 {
		g.note("a switchover")
		g.switchMaster()
	}
	defer g.configure("backup-interval", "40ms")() // the master looks for holes only once in hundreds of intervals
	g.await("the latest state can be restored again", func() error {
		time.Sleep(500 * time.Millisecond)
		_, err := g.store.restore("latest")
		return err
	})
	g.settle()
	g.checkRightOrRefused(segment.time)
	g.clients.start()
}

// fillStore requires that the master makes room by the retention, and keeps the newest snapshot and its segments.
func (g *generator) fillStore() {
	g.takeSnapshot()
	full := overQuota()
	if g.random.IntN(2) == 0 {
		held := pick(g.random, g.store.snapshots()...)
		g.note("%s cannot be deleted", held.name)
		full = holding(held, full)
	}
	g.store.relay.inject(full)
	defer g.store.relay.mend()
	g.awaitBackupState("failing")
	g.clients.stop() // or the backlog might overflow
	g.unpruned = append(g.unpruned, g.store.copyAside())
	needed := g.neededForLatest()
	restoreRetention := g.configure("backup-retention", "1s")
	g.awaitBackupState("ok")
	restoreRetention()
	if lost := g.store.missing(needed); len(lost) > 0 {
		g.t.Errorf("the master has deleted %s, which the latest state needed", lost[0].name)
	}
	g.flush() // the last one may have been pruned
	g.await("the pruning has ended, and the backup is valid", g.store.verify)
	g.clients.start()
}

// neededForLatest returns the master's newest snapshot, and the segments after it.
func (g *group) neededForLatest() []object {
	id := g.branch()
	ofOthers := func(o object) bool { return !strings.Contains(o.name, id) }
	snapshots := slices.DeleteFunc(g.store.snapshots(), ofOthers)
	newest := snapshots[len(snapshots)-1]
	return slices.DeleteFunc(g.store.objects(), func(o object) bool { return ofOthers(o) || o.from < newest.to })
}

// restoreStaleCopy restores from a copy of the store that lacks a flush. A file gets what the copy has, but the
// group must not be given an older state than was asked for.
func (g *generator) restoreStaleCopy() {
	g.clients.flush()
	g.settle()
	flush, end, early := g.lastFlush(), g.latest(), g.anyMoment()
	stale := g.store.at("file://" + g.store.copyAside())
	g.clients.start()
	g.clients.flush()
	late := time.Now().Truncate(time.Second).Add(time.Second)
	if g.random.IntN(2) == 0 {
		g.note("a switchover")
		g.switchMaster()
	}
	time.Sleep(time.Until(late))
	g.settle()

	g.checkRestore(stale, flush, noRefusal)
	g.checkRestore(stale, end, noRefusal)
	g.checkReplace(stale, g.lastFlush(), namesOldSource)
	g.checkReplace(stale, g.latest(), namesOldSource)
	g.checkReplace(stale, g.second(late), namesOldSource)
	if early != end {
		g.checkReplace(stale, early, noRefusal)
	}
	g.checkReplace(g.store.source, pick(g.random, g.lastFlush(), g.latest(), g.second(late)), noRefusal)
	g.clients.start()
}
