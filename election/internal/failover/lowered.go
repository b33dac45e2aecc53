package failover

import (
	"cmp"
	"slices"
	"time"

	"holdfast/election/internal/group"
)

// With too few replicas, write-acks-policy degrade lets the master acknowledge writes alone. That costs copies,
// but the users have not accepted the loss of a write. Such a group is lowered, and has its own rules:
//
//  1. Only a node that provably has the master's writes succeeds it: the master itself, or a node that has
//     reached the offset at which the master sealed or drained. Otherwise the group waits, however the master
//     went.
//  2. A master that returns with its append-only file has those writes, also after a crash or a power failure
//     (loggedAlone). If it replied without syncing and may have lost power, possible data loss is announced.
//  3. A master that returns without that file has lost the writes that only it had, which is announced. The
//     best replica takes over once it is known: when the last holders have sealed (backToHolders), or every
//     node has. A replica that is away may have the last copy of an earlier write.
//  4. Before it accepts the loss of rule 2 or 3, the group waits for missing nodes that may have copied the lost
//     writes without being holders (awaitsCopies).
//  5. An operator can end the wait with FORCE.

// asynchronous reports whether the last master needed no acknowledgements, and the users have accepted that a
// failover then loses its last writes.
func asynchronous(g *group.Group) bool {
	return g.Holders.N == 0 && (g.Settings.WriteAcks == 0 || g.Settings.Available)
}

// lowered reports whether the last master needed no acknowledgements, although the users have accepted no loss.
func lowered(g *group.Group) bool {
	return g.Opened.Epoch > 0 && g.Holders.N == 0 && !asynchronous(g)
}

// WaivesSyncs reports whether a master without holders may reply before it has synced a write. That is so if the users
// have asked for no second copy, so that the group is like a single Redis.
func WaivesSyncs(g *group.Group) bool { return g.Settings.WriteAcks == 0 || len(g.Nodes) == 1 }

// loggedAlone reports whether the node has loaded the append-only file of the lowered master, or that of a
// master chosen since. A file that may have lost its end counts only if no replica can have confirmed that end.
func (n sealedNode) loggedAlone(g *group.Group) bool {
	r := n.Alone
	return lowered(g) && r.Epoch >= g.Opened.Epoch && r.HoldersVersion >= g.Holders.Version && (r.Complete || r.HoldersVersion > g.LastHolders.Version)
}

// backToHolders reports whether the lowered master has returned without its writes, and enough of the last holders
// have sealed that one of them has every write that a replica ever confirmed.
func backToHolders(g *group.Group, a *Answers, sealed []sealedNode, waited time.Duration) bool {
	members, last := countMembers(g, a, sealed), g.LastHolders
	return lowered(g) && last.N > 0 && members.count(last) >= needed(last) && !a.Restored && g.Attempt.Cause != group.ForPromise &&
		lastMasterSealed(g, sealed) && !moreMayCome(g, a, sealed, waited)
}

// drainedInto reports whether the last master has drained, and a node that can be chosen has all its data.
func (a *Answers) drainedInto(g *group.Group, sealed []sealedNode) bool {
	return slices.ContainsFunc(sealed, func(n sealedNode) bool { return n.eligible() && a.drained.into(g, n) })
}

// checkSuccessor compares best with a last master that needed no acknowledgements. Its results are those of
// mayChoose.
func checkSuccessor(g *group.Group, a *Answers, sealed []sealedNode, best sealedNode, waited time.Duration) (loss, reason string) {
	running := oldSealed(g, sealed)
	old := cmp.Or(running, restartedMaster(g, a, sealed))
	behind := old == nil || compareHistory(best, *old) < 0
	switch {
	case g.Holders.N > 0 || g.Opened.Epoch == 0 || a.drained.into(g, best):
	case behind && (asynchronous(g) || old == nil):
		loss = "asynchronous replication (write-acks 0)"
	case behind:
		if loss = overruled(g, waited); loss == "" {
			reason = "no node that could become the master has the writes that " + old.addr + " acknowledged alone" + priorityAdvice(g, *old)
		}
	case running == nil && !old.Succeeds(g.Opened.RunID) && !old.Alone.Complete:
		loss = "the master acknowledged writes alone without syncing them, and may have lost power since: its machine has booted, or its volume was mounted again"
	}
	return loss, reason
}

// awaitsCopies returns the reason to wait before a lowered group gives up writes that its master has lost, or "". A
// replica with priority 0 never becomes a holder, so it may have copied all those writes although the group stayed
// lowered. The operator may just have raised its priority, so the group also waits for any node that is starting, or
// that has shown more data than best but cannot take part.
func awaitsCopies(g *group.Group, a *Answers, sealed []sealedNode, best sealedNode, waited time.Duration) (reason string) {
	if !lowered(g) || overruled(g, waited) != "" {
		return ""
	}
	for _, addr := range unsealed(g, sealed) {
		n := a.node(addr)
		waiting := "promotion = safe: waiting for " + addr + ", which may have copied writes that the last master has lost" + missing(g, a, sealed)
		switch {
		case n.sealedDamaged(g.Epoch):
		case n.loadsFiles(), n.starting(g.Epoch) && n.sealedEpoch != g.Epoch:
			if waited <= g.Settings.FailoverTimeout {
				return waiting
			}
			return waiting + forceAdvice(g) // its disk may hang
		case g.Nodes[addr].Priority == 0, n.hasShownMoreThan(g, best):
			return waiting + forceAdvice(g)
		}
	}
	return ""
}

// hasShownMoreThan reports whether the node last showed this leader more of the group's data than best has. That
// includes a node that is down, perhaps because the operator is repairing it.
func (n *node) hasShownMoreThan(g *group.Group, best sealedNode) bool {
	shown := sealedNode{SealReply: n.shown}
	return compareHistory(shown, best) > 0 && !shown.foreign(g)
}

// loweredWait tells the operator what a lowered group waits for.
func loweredWait(g *group.Group, a *Answers, sealed []sealedNode) string {
	what := "the last master, " + g.Opened.Addr + ", which may have acknowledged writes that no other node has"
	switch {
	case restartedMaster(g, a, sealed) != nil:
		return "the last master has returned; waiting a moment for the other nodes" + missing(g, a, sealed)
	case lastMasterSealed(g, sealed):
		what = "replicas, because the last master, " + g.Opened.Addr + ", has returned without proof that it has every acknowledged write"
	}
	return "promotion = safe: waiting for " + what + missing(g, a, sealed) + forceAdvice(g)
}
