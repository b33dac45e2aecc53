package backend

import "holdfast/backend/internal/repl"

// A master writes into the replication stream which pairs (H, N) have to confirm writes, and what
// they have confirmed as far as replicas cannot know that by themselves. So a replica can hold back
// its replies as its master does.

// heldOffset returns up to which offset this replica's data counts as held by it.
func (n *Node) heldOffset() uint64 {
	if _, _, must := (*follower)(n).Durable(); must {
		return n.aof.durable.Synced()
	}
	return repl.Everything
}

// announceHolders writes the current (H, N) pairs into the replication stream when they have changed.
// While the barrier is closed it writes nothing; opening the barrier announces them. The engine
// lock is held.
func (n *Node) announceHolders() {
	if !n.unit.Leads {
		return
	}
	if pairs, ok := n.confirm.Pairs(); ok {
		diskCounts := n.group.identity.proofDir != "" && len(pairs) > 0 && pairs[0].N > 0
		n.gate.masterDisk.Store(diskCounts)
		if diskCounts {
			pairs = append(pairs, repl.MasterDisk)
		}
		n.unit.Record(func() bool { return n.stream.AnnounceHolders(pairs) })
	}
}

// announceSoon has the latest confirmations announced by a loop or, if the node has no connection yet,
// by a goroutine. Confirmations come in quick succession, so no further announcement starts while
// one is on its way.
func (n *Node) announceSoon() {
	if n.gate.announcing.Swap(true) {
		return
	}
	if loops := n.ports.server.Loops(); len(loops) > 0 {
		loops[0].Post(n.announceNow)
	} else if n.life.ctx.Err() == nil {
		n.life.background(n.announceNow)
	}
}

func (n *Node) announceNow() {
	n.gate.announcing.Store(false)
	n.mu.LockDuringScript()
	n.announceCommits()
	wake := n.unit.Publish()
	n.mu.Unlock()
	if wake {
		n.stream.Wake()
	}
}

// announceCommits writes new confirmations into the stream. On a replica it updates the offset up to
// which data may be shown. The engine lock is held.
func (n *Node) announceCommits() {
	switch {
	case n.shutdown.stopped:
	case !n.unit.Leads:
		n.gate.masterDisk.Store(false)
		n.updateReadable()
	default:
		n.announceHolders()
		confirmed, needed := n.confirm.Reached(), n.confirm.NeedsAnnouncement()
		if n.gate.masterDisk.Load() {
			confirmed, needed = min(confirmed, n.aof.durable.Releasable()), true
		}
		if needed {
			n.unit.Record(func() bool { return n.stream.AnnounceConfirmed(confirmed) })
		}
	}
}

// updateReadable updates the offset up to which a node that is no master may show its data, and
// releases the replies that waited for it. The engine lock is held.
func (n *Node) updateReadable() {
	if now := n.stream.Readable(); now != n.gate.readable.Load() {
		n.gate.readable.Store(now)
		n.onAckProgress()
	}
}

// hideLoadedData is called after data was loaded. For loaded data the node does not know the offset of
// each key. So a replica shows nothing of it until all of it is known to be confirmed. The engine
// lock is held.
func (n *Node) hideLoadedData() {
	acks := 0
	if n.role.kind != roleMaster && n.stream.CommitInfo().Needed() {
		acks = 1
	}
	n.unit.Keys.Inherit(n.stream.Offset(), acks)
	n.gate.readable.Store(n.stream.Readable())
}
