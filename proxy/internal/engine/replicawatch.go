package engine

import (
	"slices"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/protocol"
	"holdfast/proxy/internal/freshness"
)

// replicaWatch keeps one event loop's reads away from unresponsive replicas. New reads are routed by
// the health that the poller reports. Reads in flight are resent to the master when their connection
// has delivered nothing for stallChecks checks in a row. The exception is a long-running read that the
// replica is executing: it would block the master, and so all writes, for just as long.
type replicaWatch struct {
	loop     *loop
	armed    bool   // a check is scheduled
	wantedAt uint64 // when this loop last told the poller that it needs replicas for reads, in ms since the proxy started
}

const (
	// A replica is considered stalled after stallChecks checks without data, made stallCheck apart.
	// Counting checks instead of elapsed time keeps the proxy from blaming replicas after its own
	// process was paused.
	stallCheck  = 200 * time.Millisecond
	stallChecks = 3

	wantEvery      = 1000 // minimum ms between signals to the poller that replica health is needed
	healthValidFor = 1500 // how long the result of a replica's health check stays valid, in ms; it can expire while an idle proxy polls rarely
)

// admits reports whether a replica is healthy enough for a new read. If lastResort is set, because the
// master cannot take the read, a slow replica is accepted too.
func (w *replicaWatch) admits(nq *nodeQueue, lastResort bool) bool {
	switch w.healthOf(nq.node) {
	case freshness.Healthy:
		return nq.conn.stall.idleChecks < stallChecks
	case freshness.Slow:
		return lastResort
	case freshness.Unchecked:
		return lastResort && nq.node.polled && nq.pool.master.isDown()
	}
	return false
}

// healthOf returns a replica's health. It also tells the goroutine that polls the replicas that their
// health is still needed.
func (w *replicaWatch) healthOf(n *node) freshness.Health {
	eng := w.loop.engine
	now := eng.clock.coarse()
	if now-w.wantedAt > wantEvery || w.wantedAt == 0 {
		w.wantedAt = now
		eng.monitor.WantReads()
	}
	if now-n.checkedAt > healthValidFor && n.health <= freshness.Slow {
		return freshness.Unchecked
	}
	return n.health
}

// arm schedules a check for stalled replica connections, unless one is scheduled. It is called
// whenever something is sent to a replica.
func (w *replicaWatch) arm() {
	if !w.armed {
		w.armed = true
		w.loop.io.After(stallCheck, w.check)
	}
}

// stallState tracks how long a replica connection has delivered nothing.
type stallState struct {
	idle       bool // a reply was outstanding at the last check, and nothing has arrived since
	idleChecks int
}

func (w *replicaWatch) check() {
	w.armed = false
	for s := range w.loop.pools {
		if s.keepsDownReplica {
			s.follow(s.shard.topology)
		}
		for _, nq := range s.replicas {
			if qc := nq.conn; qc != nil && (!qc.open || nq.fifo.len() > 0) {
				s.rounds.keepKnown(nq)
				w.checkConn(nq, &qc.stall)
				w.arm()
			}
		}
	}
}

func (w *replicaWatch) checkConn(nq *nodeQueue, p *stallState) {
	if p.idle {
		p.idleChecks++
	}
	p.idle = true
	if p.idleChecks < stallChecks {
		return
	}
	if long, frame := nq.longRead(); long != nil {
		stay := nq.slowClients(long, frame)
		nq.repeatAtMaster(func(c *client) bool { return !slices.Contains(stay, c) })
		return
	}
	nq.node.health = freshness.Silent
	w.loop.engine.monitor.NoteStall(nq.node.addr)
	nq.conn.fail(nq.node.addr + " does not answer")
}

// returnTo reconnects to the replica n after it has recovered. Clients keep reading from the replica
// that they used last, so they would not return to n. returnTo therefore clears that preference once
// the new connections have had time to open.
func (w *replicaWatch) returnTo(n *node) {
	for s := range w.loop.pools {
		for _, nq := range s.replicas {
			if nq.node == n && nq.attempts.addr != "" && s.set.sessions > 0 {
				nq.dial()
			}
		}
	}
	w.loop.io.After(stallCheck, func() {
		for c := range w.loop.clients.Values {
			c.reads.lastReplica = 0
		}
	})
}

// longRead returns the client's read that the replica has been executing for a long time, or nil. A
// plain Redis does not report long-running requests, so there the first command in flight of the @slow
// category is assumed to be the cause.
func (nq *nodeQueue) longRead() (long *entry, request []byte) {
	qc, number := nq.conn, nq.fifo.answered
	if qc == nil || qc.native && !nq.node.executesLong {
		return nil, nil
	}
	nq.fifo.each(func(e *entry, frame []byte, sent bool) {
		if !sent || e.kind == kindLocalReply || long != nil {
			return
		}
		number += e.requests()
		if e.client != nil && (qc.link.RunsLong(number, 1) || !qc.native && e.cmd != nil && e.cmd.Cats&command.CatSlow != 0) {
			long, request = e, frame
		}
	})
	return long, request
}

// referToMaster has the master answer the oldest read at this replica, which has met an expired key, and the later ones
// of its client. Reads that need not be fresh must continue without a master. They move only after a long read, during
// which the replica has applied no renewal of the key.
func (nq *nodeQueue) referToMaster() {
	if nq.leadsToMaster() || nq.fifo.inFlight() == 0 {
		return
	}
	if nq.pool.rounds != nil || nq.node.hasRunLong(nq.loop.engine.clock) && !nq.pool.master.isDown() {
		asker := nq.fifo.peek().client
		nq.repeatAtMaster(func(c *client) bool { return c == asker })
	}
}

// isAheadOfTopology reports whether a replica answers session reads with the data of a master that the proxy does not
// know yet. The next read would go to the replaced master, and see older data.
func (nq *nodeQueue) isAheadOfTopology(at protocol.Position) bool {
	if eng := nq.loop.engine; eng.rounds || eng.eventual || nq.leadsToMaster() || !nq.shard.hasComparablePositions() {
		return false
	}
	epoch := nq.shard.topology.Epoch
	return epoch != 0 && at.Epoch > epoch
}

// repeatAtMaster resends to the master the pending reads that the selected clients have at this
// replica. The replica's replies to the moved reads will be dropped. If the replica has refused one of
// a client's reads, that client's reads are not moved either, because they would overtake the refused
// read.
func (nq *nodeQueue) repeatAtMaster(selects func(*client) bool) {
	to, refused := nq.pool.master, nq.conn.resend
	nq.fifo.each(func(e *entry, frame []byte, _ bool) {
		if e.client == nil || !selects(e.client) || refused.has(e.client) {
			return
		}
		e.noteMove(to)
		to.push(*e, frame)
		e.client = nil
		if e.extra != nil {
			e.extra = new(extra) // drop the callbacks here; they run when the master replies
		}
	})
}
