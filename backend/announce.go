package backend

import (
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/role"
)

// A master tells its replicas, in the replication stream, which of them must acknowledge each write,
// and how many. If the replicas cannot work it out themselves, it also tells them up to which offset
// enough replicas have done so. A replica uses this to delay any reply that would reveal a write with
// too few acknowledgements, as its master does.

// heldOffset returns the highest offset that this replica may acknowledge. With write-acks-durable, that is
// what it has synced to disk.
func (g *ackGate) heldOffset() uint64 {
	if g.Config().WriteAcksDurable {
		return g.durable.Synced()
	}
	return repl.Everything
}

// AnnounceHolders writes to the replication stream which replicas must acknowledge writes, and how
// many of them, if that has changed. A newly promoted master writes nothing until it starts serving
// (see OpenBarrier). The engine lock is held.
func (g *ackGate) AnnounceHolders() {
	if !g.Unit.Leads {
		return
	}
	g.holdersChange()
	if pairs, ok := g.Confirm.Pairs(); ok {
		hasHolders := len(pairs) > 0 && (pairs[0].N > 0 || len(pairs[0].Members) > 0)
		diskCounts := g.forcesSyncs() || g.identity.SurvivesCrash() && hasHolders
		g.masterDisk.Store(diskCounts)
		if diskCounts {
			pairs = append(pairs, repl.MasterDisk)
		}
		g.Unit.Record(func() bool { return g.Stream.AnnounceHolders(pairs) })
	}
}

// onReprotect is called when replies begin or cease to wait for a sync because the master is alone. The replicas'
// readers must do the same.
func (g *ackGate) onReprotect() {
	g.announceSoon()
	g.onAckProgress()
}

// announceSoon schedules announceNow, which tells the replicas the confirmed offset. It runs on an
// event loop, or on a goroutine if the loops have not started. Calls are coalesced while an announcement is
// pending.
func (g *ackGate) announceSoon() {
	if g.announcing.Swap(true) {
		return
	}
	if loops := g.ports.server.Loops(); len(loops) > 0 {
		loops[0].Post(g.announceNow)
	} else if !g.Tasks.Canceled() {
		g.Tasks.Go(g.announceNow)
	}
}

func (g *ackGate) announceNow() {
	g.announcing.Store(false)
	g.Mu.LockDuringScript()
	g.announceCommits()
	g.PublishAndUnlock()
}

// announceCommits passes on the offset up to which enough replicas have acknowledged writes. A master
// appends that offset to the replication stream, unless the replicas can work it out themselves. A
// replica updates the offset up to which clients may read. The caller holds the engine lock.
func (g *ackGate) announceCommits() {
	switch {
	case g.Stopped:
	case !g.Unit.Leads:
		g.masterDisk.Store(false)
		g.updateReadable()
	default:
		g.AnnounceHolders()
		confirmed, needed := g.Confirm.Reached(), g.Confirm.NeedsAnnouncement()
		if g.masterDisk.Load() {
			confirmed = g.committedOffset()
			needed = g.Confirm.N() > 0 || g.Feeds.Any() // a report that nobody reads would cost a lone master a second sync
		}
		if needed {
			g.Unit.Record(func() bool { return g.Stream.AnnounceConfirmed(confirmed) })
		}
	}
}

// committedOffset returns the offset up to which a master's stream is part of every later master's. While writes
// need no acknowledgement, nothing is certain and it returns all that is published. Unlike HighestConfirmed, it
// does not depend on the role, so it is still right while a master resigns. It needs no lock.
func (g *ackGate) committedOffset() uint64 {
	published := g.Stream.Published() // first, because later writes may need acknowledgements that these did not
	offset := min(max(g.Confirm.Confirmed(), g.Confirm.Reached()), published)
	if g.masterDisk.Load() || g.durable.Awaited() != nil { // after a crash, this node may become the master again with only what is on its disk
		return min(offset, g.durable.Releasable())
	}
	return offset
}

// standbyOffset is committedOffset for a standby, which cannot undo a write. A master that syncs before it replies may
// return from a crash with no more than it has synced, so it keeps to that offset even after its disk has failed. A
// lone master's backup must not: it could take no snapshot then.
func (g *ackGate) standbyOffset() uint64 {
	offset := g.committedOffset()
	if g.reliesOnSyncs() {
		return min(offset, g.durable.ReleasableBySync())
	}
	return min(offset, g.durable.Releasable()) // for appendfsync always
}

// updateReadable updates the offset up to which a node that is not a master may serve reads, and releases
// the replies that waited for it. The engine lock is held.
func (g *ackGate) updateReadable() {
	if now := g.Stream.Readable(); now != g.readable.Load() {
		g.readable.Store(now)
		g.onAckProgress()
	}
}

// hideLoadedData is called after a data set has been loaded. The node does not know at which
// replication offset each loaded key was written, so a replica delays all reads until enough replicas
// have acknowledged the whole data set. The engine lock is held.
func (g *ackGate) hideLoadedData() {
	acks := 0
	if g.Role.Kind != role.Master && g.Stream.CommitInfo().Needed() {
		acks = 1
	}
	g.Unit.Keys.Inherit(g.Stream.Offset(), acks)
	g.ResetReadable()
}

// ResetReadable updates the offset up to which this node may serve reads. Unlike updateReadable, it
// does not send the replies that wait for that offset. The engine lock is held.
func (g *ackGate) ResetReadable() { g.readable.Store(g.Stream.Readable()) }

// RequireAcks sets the number of replicas that must acknowledge each write; any replica counts. If
// acks is positive or the node backs up, the replication stream is recorded even before a replica connects.
func (g *ackGate) RequireAcks(acks int) {
	if acks > 0 || g.Config().BackupURL != "" {
		g.Stream.Activate()
	}
	g.Confirm.Standalone(acks)
	g.AnnounceHolders()
}
