package backend

import (
	"time"

	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/repl/ackgate"
	"holdfast/backend/internal/role"
	"holdfast/backend/protocol"
)

// A master that is cut off does not know that it was replaced. So it answers a fresh read only within its read time
// (ackgate.ReadTime), whose end the sentinels await before they promote another node. The rules:
//
//  1. On a link with protocol.LinkFresh, the read time covers all replies that show data, HOLDFAST HEAD, and the
//     timeouts of blocking commands. It also covers every grant of the read lease.
//  2. A read that finds no time left waits like a strong read, or until the time has been extended past it.
//  3. With write-acks-policy strict, a master may have no replica for hours. A short lease from the sentinels then
//     extends the time.
//  4. A master that needs no acknowledgements has the sentinels' lease instead. If it has no holders at all, it needs
//     neither: only a failover that may lose writes replaces it while it runs.
//  5. A master that has answered DRAIN or SEAL answers no such read, because the sentinels do not wait for it.
//  6. A standby's master is exempt. Its data is behind the primary's in any case.

// freshGate returns what the reply to a fresh read must wait for, as an argument of session.hold. shown is the offset
// of the latest write that the reply shows. The engine lock is held.
func (g *ackGate) freshGate(shown uint64, length time.Duration) uint64 {
	if !g.Role.Managed || g.Role.Kind != role.Master || !g.IsPrimary() {
		return shown
	}
	if !g.Unit.Leads {
		return g.Stream.Offset() + 1 // no holder confirms it, so the proxy repeats the request at the next master
	}
	if g.lacksLease() {
		shown = max(shown, 1) // see readIndex
	}
	switch {
	case g.Confirm.Confirmed() == repl.Everything, g.renewReadTime(length):
		return shown
	case shown > g.confirmed():
		return g.appendProof()
	}
	return ackgate.ProofOnly(g.appendProof())
}

// isProven reports whether replies that only need a proof (ackgate.ProofOnly) may leave. The master's own disk does not
// matter to them. It needs no lock.
func (g *ackGate) isProven(proof uint64, readAt int64) bool {
	if readAt < g.readTime.Until() {
		return true
	}
	confirmed := g.SharedRole.Load().Kind == role.Master && proof <= g.replicated()
	return confirmed && g.dropping.Load() == 0 // in this order; see confirmed
}

// lacksLease reports whether rule 4 demands a lease that the master does not have.
func (g *ackGate) lacksLease() bool {
	return g.Confirm.NeedsLease() && g.Confirm.AloneVersion() == 0 && !g.lease.valid()
}

// renewReadTime asks for the next proof if that is due, and reports whether any time is left.
func (g *ackGate) renewReadTime(length time.Duration) (left bool) {
	t, now := &g.readTime, ackgate.Now()
	t.Update(g.Role.ActedEpoch, g.Confirm.Reached(), length)
	if t.WantsProof(now, length) {
		t.AwaitProof(g.appendProof(), now)
	}
	return now < t.Until()
}

// takeLeaseForReads applies rule 3 to a lease of the given length. While writes need acknowledgements, the sentinels
// wait for no longer lease. It needs no lock.
func (g *ackGate) takeLeaseForReads(until int64, length time.Duration) {
	if length > 0 && length <= protocol.MaxReadLease && !g.Confirm.NeedsLease() {
		g.readTime.Extend(until)
		g.onAckProgress()
	}
}
