package backend

import (
	"time"

	"holdfast/backend/command"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/repl/ackgate"
	"holdfast/backend/internal/role"
)

// No reply may expose a write that a failover could still lose. This file computes the replication
// offset that a reply must wait for (ackgate.KeyOffsets), and the offset up to which writes are
// confirmed by enough replicas. ackgate.go delays each reply until the confirmed offset reaches the
// reply's offset.

// scope describes which part of the data a command's reply shows.
type scope uint8

const (
	showsNothing scope = iota // the reply reveals nothing about any key
	showsKeys                 // the reply reveals only the keys that the request names
	showsAll                  // the reply may reveal any key
)

// scopeOf returns which keys a command's reply may reveal. EXEC itself counts as revealing none,
// because each of its commands is considered separately.
func scopeOf(c *command.Command) scope {
	switch c.Full {
	case "eval", "evalsha", "fcall", "eval_ro", "evalsha_ro", "fcall_ro", // a script may read any key
		"copy", "move", // these commands may access a key in another database
		"sort", "sort_ro", // BY and GET read keys that the request does not name
		"migrate",
		"function|list", "function|dump":
		return showsAll
	case "watch", "lolwut":
		return showsNothing // only the EXEC reply reveals the result of WATCH
	}
	switch {
	case c.HasKeys():
		return showsKeys
	case c.Flags&(command.ReadOnly|command.Write) != 0:
		return showsAll
	}
	return showsNothing
}

// offsetShown returns the replication offset of the latest write that changed the data a request reads
// and that replicas have not confirmed yet. It returns 0 if there is no such write. The request's own
// writes are not included.
func (g *ackGate) offsetShown(db int, h *handler, args [][]byte) uint64 {
	k := &g.Unit.Keys
	offset := uint64(0)
	switch h.shows {
	case showsAll:
		offset = k.Latest()
	case showsKeys:
		h.cmd.Keys(args, func(i int, _ command.KeyFlags) { offset = max(offset, k.Of(db, args[i])) })
	}
	return k.Unconfirmed(offset)
}

// waitForShown delays the replies of the current batch until enough replicas have acknowledged the
// latest writes to the data that the given request has read.
func (s *session) waitForShown(h *handler, args [][]byte) {
	s.batch.waitsFor = max(s.batch.waitsFor, s.node.gate.offsetShown(s.db, h, args))
}

// waitForAll delays the replies of the current batch until enough replicas have acknowledged the
// latest write to any key.
func (s *session) waitForAll() {
	k := &s.node.Unit.Keys
	s.batch.waitsFor = max(s.batch.waitsFor, k.Unconfirmed(k.Latest()))
}

// offsetShown returns the replication offset that replicas must acknowledge before a blocked client is
// told that it has timed out, because that reply reveals that its keys were empty. The engine lock is
// held.
func (w *waiter) offsetShown(n *Node) (offset uint64) {
	for _, k := range w.keys {
		offset = max(offset, n.Unit.Keys.Of(k.db, []byte(k.key)))
	}
	return n.Unit.Keys.Unconfirmed(offset)
}

// updateConfirmed caches, at the start of a batch, the offset up to which writes are acknowledged by
// enough replicas and, with appendfsync always, synced to disk.
func (g *ackGate) updateConfirmed() {
	offset := min(g.HighestConfirmed(), g.durable.Releasable())
	g.Unit.Keys.Confirm(offset)
	g.Unit.Keys.Track(offset != repl.Everything)
}

// HighestConfirmed returns the highest replication offset that enough replicas have acknowledged since
// this node became the master. On other nodes it returns the offset up to which data may be read. The
// engine lock is held.
func (g *ackGate) HighestConfirmed() uint64 {
	if g.Role.Kind != role.Master {
		return g.readable.Load()
	}
	return max(g.Confirm.Confirmed(), g.Confirm.Reached())
}

// confirmed returns the offset up to which replies may be sent: enough replicas have acknowledged the stream up to
// there and, with appendfsync always, it is on this node's disk. A master that requires no acknowledgements may need a
// lease instead; the result is then 0 once the lease has expired. It is safe for concurrent use.
func (g *ackGate) confirmed() uint64 {
	confirmed := g.confirmedNow()
	if g.dropping.Load() > 0 { // delayed replies are being discarded; checked after reading the offset, because g.dropping is raised before the offset can refer to a new replication history
		return 0
	}
	return confirmed
}

func (g *ackGate) confirmedNow() uint64 {
	if g.SharedRole.Load().Kind != role.Master {
		return min(g.readable.Load(), g.durable.Releasable())
	}
	return min(g.replicated(), g.durable.Releasable())
}

// replicated returns the offset up to which a master's holders, or its lease, let replies leave.
func (g *ackGate) replicated() uint64 {
	confirmed, leased := g.Confirm.Releasable()
	if leased && !g.lease.valid() {
		return 0
	}
	return confirmed
}

// touchAllKeys records that all keys have changed: a database was flushed or exchanged, or the
// data was replaced.
func (n *Node) touchAllKeys() {
	if n.applying || n.Unit.Leads {
		n.Unit.Keys.TouchAll()
	}
	if !n.applying && n.Unit.Leads {
		n.Unit.EndWithout()
	}
}

// ResetKeyOffsets stops tracking unconfirmed writes after a former master's data has been replaced. Delayed
// replies about the old data are never sent.
func (g *ackGate) ResetKeyOffsets() {
	if k := &g.Unit.Keys; k.Latest() > 0 {
		*k = ackgate.KeyOffsets{}
		g.DropPending()
	}
}

// Strong reads are linearizable: the node replies only after proving that no newer master has accepted
// writes that it lacks. The proof resembles raft's read index. The node appends a record to the
// replication stream after the read, and replies when enough replicas have acknowledged the record. If
// a new master had already been elected, too many replicas would have promised to stop acknowledging
// this node's stream. The rules:
//
//  1. One acknowledged record in the replication stream confirms, for all reads in a batch of requests,
//     that this node is still the master. Any record qualifies if no replica can have
//     received it before the batch ended: a write of the batch itself, or an earlier write not yet
//     released to the replicas. Otherwise the node appends a ping.
//  2. A write that has changed nothing counts as a read, and from a proxy as a strong one (confirmsNoOp).
//  3. Only a serving master answers. Replicas, nodes that have given up their role for a failover, and
//     masters that are handing over their role refuse, and the proxy looks for the current master.
//  4. If no replica has to acknowledge writes, the master's lease is the proof instead of the record. Without a lease
//     the node does not reply.

// needsReadIndex reports whether the command's reply reveals stored data. For a linearizable read, the
// node must then confirm that it is still the master, because a newer master may have changed that
// data. With HOLDFAST HEAD a proxy asks for that confirmation alone.
func (h *handler) needsReadIndex() bool {
	return h.shows != showsNothing || h.cmd.Full == "holdfast|head"
}

// noteRead records that the batch's replies show data, so that they wait for the proof which the link has asked for.
func (s *session) noteRead() {
	s.batch.needsReadIndex = s.batch.needsReadIndex || s.strongReads
	s.batch.needsReadTime = s.batch.needsReadTime || s.freshReads
}

// noteCommand calls noteRead if the command's reply shows data.
func (s *session) noteCommand(h *handler, args [][]byte) {
	if !h.needsReadIndex() {
		return
	}
	if s.strongReads || s.freshReads && !isProbe(h, args) {
		s.noteRead()
	}
}

// confirmsNoOp reports whether the command that has just run is a write that has changed nothing, and needs the proof.
// A replaced master would otherwise acknowledge the DEL of a key that only its successor has. A master without holders
// has checked its lease instead.
func (s *session) confirmsNoOp(h *handler, args [][]byte) bool {
	return h.cmd.Has(command.Write) && s.native && s.node.Unit.Empty() && s.node.Confirm.Confirmed() != repl.Everything && !isProbe(h, args)
}

// gateOf returns what the replies of a batch must wait for, as an argument of session.hold. The engine lock is held.
func (s *session) gateOf(b *batch) uint64 {
	switch n := s.node; {
	case b.needsReadIndex:
		return max(b.waitsFor, n.gate.readIndex())
	case b.needsReadTime:
		return n.gate.freshGate(b.waitsFor, n.readLease.duration())
	}
	return b.waitsFor
}

// readIndex returns the offset that must be confirmed before a linearizable read is answered; the
// confirmation proves that this node is still the master. It may append a ping to the replication
// stream, which is published at the end of the batch or by the caller. The engine lock is held.
func (g *ackGate) readIndex() uint64 {
	if !g.Unit.Leads || g.Confirm.Confirmed() == repl.Everything {
		return 1 // no acknowledgement to wait for: offset 1 always counts as confirmed, unless the master's lease has expired
	}
	return g.appendProof()
}

// appendProof returns the end of a record that no replica has received yet. It appends one if necessary.
func (g *ackGate) appendProof() uint64 {
	if g.Stream.Published() == g.Stream.Offset() {
		g.Unit.Record(func() bool { g.Stream.Ping(); return true })
	}
	return g.Stream.Offset()
}

// lease is the time for which the sentinels allow a master to serve without replica acknowledgements.
// The field "over" caches whether the lease had expired at the start of the last batch, and is guarded
// by the engine lock.
type lease struct {
	ackgate.Lease
	over bool
}

// grantLease extends this master's lease, as granted in a probe from the sentinel leader. The length counts from the
// moment when this node issued the nonce. A length of 0 means no expiry.
func (n *Node) grantLease(nonce string, length time.Duration) {
	now, until := ackgate.Now(), int64(ackgate.Endless)
	if length > 0 {
		issued, ok := ackgate.ParseNonce(nonce, n.RunID)
		if !ok || issued > now {
			return
		}
		until = ackgate.EndOf(issued, length)
	}
	n.gate.takeLeaseForReads(until, length)
	if n.gate.lease.Extend(until, now, n.Uptime()) {
		n.gate.onAckProgress() // send the replies that were waiting for the sentinels to renew this master's lease
	}
}

// EndLease ends the lease.
func (g *ackGate) EndLease() { g.lease.End() }

func (l *lease) valid() bool { return l.Valid(ackgate.Now()) }

// checkLease runs before each batch of requests. If the master needs a lease, it makes the node stop serving when the
// lease has expired, and resume when it is renewed. The engine lock is held.
func (n *Node) checkLease() {
	lapsed := n.Confirm.NeedsLease() && n.gate.lease.Over(n.timing.clock)
	if lapsed == n.gate.lease.over {
		return
	}
	n.gate.lease.over = lapsed
	n.refreshFlags()
	if lapsed {
		n.Log.Warn("Not serving: this master has no valid lease from the sentinels (their time-limited permission to serve). Check that they can reach its control port")
	} else {
		n.Log.Info("Serving: the sentinels have granted a lease")
	}
}

// leaseLeft returns the milliseconds left on the master's lease. It returns -1 if the master needs no lease or the
// lease never expires.
func (g *ackGate) leaseLeft() int64 {
	until := g.lease.Until()
	if !g.Confirm.NeedsLease() || until == ackgate.Endless {
		return -1
	}
	return max(0, (until-ackgate.Now())/int64(time.Millisecond))
}
