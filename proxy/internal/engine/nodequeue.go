package engine

import (
	"holdfast/backend/netio"
	"holdfast/proxy/internal/link"
	"holdfast/proxy/internal/login"
	"holdfast/proxy/internal/route"
	"holdfast/proxy/internal/subscriber"
)

// nodeQueue holds the requests for the current master or for one replica. It outlives its connection: while there is
// none, requests wait in it.
//
// The queue holds the sent but unanswered requests first, and then the unsent requests. All requests
// therefore keep their order when the master changes.
type nodeQueue struct {
	loop  *loop
	set   *queueSet
	shard *shard
	pool  *queuePool // the pool that this node queue belongs to
	node  *node      // the replica that gets the requests; nil if they go to whichever node is the master
	owner *client    // the client that uses this dedicated node queue; nil if shared or idle

	closed      bool   // permanently
	dedicated   bool   // the node queue serves only one client at a time, its owner
	singleUse   bool   // no other client may reuse the connection, as when MONITOR or CLIENT TRACKING has left state on the node
	idleSince   uint64 // when a dedicated node queue became idle, in ms since the proxy started
	dryRun      bool   // this node queue only has the node validate the commands after MULTI, and never executes them (dryrun.go)
	dryRunBytes int    // if dryRun is set, the bytes of commands queued after MULTI on the current connection

	// The requests.
	fifo        fifo
	willSettle  bool         // the node queue is listed in loop.toSettle
	willSend    bool         // the node queue is listed in loop.toSend
	held        heldUsage    // what waits here for a connection; it counts toward hold-max-commands and hold-max-bytes
	holdTimer   *netio.Timer // fires when the oldest waiting request reaches hold-timeout
	lost        *link.Lost   // the previous connection, while requests of it are pending
	lostReceipt *receipt     // of that connection; may be nil
	scriptWatch *scriptWatch // non-nil while a script is queued for a plain master
	load        route.Load   // measured only for fresh reads (readers.go)

	// The connection (connection.go).
	conn       *queueConn // nil while disconnected
	attempts   attempts
	arriving   bool         // a reload is in progress, and the old proxy process is handing the connection over
	graceTimer *netio.Timer // limits how long a replaced master may still answer the requests in flight
	login      login.Status
	wasOpen    bool             // an earlier connection has completed its handshake
	cutBy      nodeProcess      // the node process that has closed the last open connection, if one has
	applicant  *client          // whose login has begun the connection attempt, even if it has left since; nil once connected
	rights     login.Comparison // used only for a replica

	// The subscriptions (pubsub_restore.go).
	mirror    *mirror    // non-nil if the owner has subscriptions, tracking or similar state on the node
	broadcast *broadcast // non-nil if subscribers share this node queue
	restorer  subscriber.Restorer
	awaited   awaited
}

// ready reports whether requests can be sent now.
func (nq *nodeQueue) ready() bool {
	return nq.conn != nil && nq.conn.takesRequests() && nq.graceTimer == nil && (nq.node != nil || nq.shard.serves)
}

// leadsToMaster reports whether the requests go to the current master.
func (nq *nodeQueue) leadsToMaster() bool { return nq.node == nil }

// target returns which kind of destination this node queue is: a connection dedicated to one client, a replica, or the
// master.
func (nq *nodeQueue) target() route.Target {
	switch {
	case nq.dedicated:
		return route.ToDedicated
	case nq.node != nil:
		return route.ToReplica
	}
	return route.ToMaster
}

// push queues a request. It is sent at the end of the current event handler or loop iteration.
func (nq *nodeQueue) push(e entry, frame []byte) {
	nq.prepareScripts(e.cmd, frame)
	if nq.dedicated && !nq.set.rights.all && nq.fifo.len() > 0 && nq.fifo.last().cmd == unwatchCommand {
		e.barrier = true // a denied UNWATCH ends the connection, which would leave this request's outcome unknown
	}
	if !nq.ready() {
		nq.beginHold(&e, len(frame))
	}
	nq.fifo.push(e, frame)
	nq.settleSoon()
}

// settleSoon schedules nq.settle, which sends the queued requests or starts to reconnect, for the end of the current
// event handler.
func (nq *nodeQueue) settleSoon() {
	if !nq.willSettle {
		nq.willSettle = true
		nq.loop.toSettle = append(nq.loop.toSettle, nq)
	}
}

// settle sends the queued requests, or keeps them waiting if there is no usable connection. If clients share the node
// queue, sending is deferred to the end of the event loop's iteration, so that one write carries all their requests.
// This adds little delay, because an iteration ends as soon as no input is ready. If the node is busy, settle waits for
// a larger batch (fifo.shouldGather).
func (nq *nodeQueue) settle() {
	nq.willSettle = false
	if nq.fifo.localReplies > 0 {
		nq.deliverLocalReplies()
	}
	switch {
	case nq.closed:
	case !nq.ready():
		nq.hold()
	case !nq.fifo.hasUnsent():
	case nq.dedicated:
		nq.send()
	case nq.fifo.shouldGather(): // wait for a larger batch; settle runs again when replies arrive
	case !nq.willSend:
		nq.willSend = true
		nq.loop.toSend = append(nq.loop.toSend, nq)
	}
}

// send writes the unsent requests to the connection.
func (nq *nodeQueue) send() {
	if !nq.fifo.hasUnsent() || !nq.ready() || nq.scriptWatch.stalled() || nq.set.checkEnded() {
		return
	}
	if nq.node != nil {
		nq.loop.replicaWatch.arm()
	} else if nq.shard.cutOff.delays(nq.shard) {
		return
	} else if !nq.conn.native {
		nq.loop.pauseWatch.arm()
	}
	if rounds := nq.pool.rounds; rounds != nil {
		rounds.beforeSend(nq)
	}
	qc := nq.conn
	qc.term = nq.shard.term
	most := qc.link.Room(nq.fifo.inFlight())
	if m := nq.shard.newMaster; m != nil {
		most = min(most, m.admit(nq)) // first, because it reorders the queue
	}
	most = min(most, nq.sendable(), nq.fifo.beforeBarrier(), nq.shard.lookups.admits(nq))
	if most > 0 && nq.fifo.inFlight() == 0 { // all earlier requests are answered, so the replication position qc.position includes their writes
		qc.link.Unchanged(qc.position)
	}
	for notice := qc.noticesFor(most); most > 0 && nq.conn == qc && nq.fifo.hasUnsent(); notice = nil {
		b := nq.fifo.markSent(most) // mark the requests as sent before writing, because a failed write handles the connection's loss at once
		if !qc.write(notice, b) {
			nq.fifo.unmarkSent(b) // queueConn.Drained retries when the socket accepts data again
			return
		}
		most -= b.entries
	}
	qc.timed.begin(nq)
}

// deliverLocalReplies forwards the replies that the proxy made itself, up to the first request
// that still waits for a node.
func (nq *nodeQueue) deliverLocalReplies() {
	for nq.fifo.len() > 0 && nq.fifo.peek().kind == kindLocalReply {
		e := *nq.fifo.peek()
		if qc := nq.conn; qc != nil && qc.resend.has(e.client) {
			qc.resend.replaceHead(&nq.fifo, e, nil)
			continue
		}
		nq.fifo.pop()
		reply := e.localReply()
		if e.extra.exec.Reconfigures {
			nq.disconnect(link.Reconfigured, "a transaction changed the connection's settings")
		}
		if e.client != nil {
			e.answer(reply)
		}
	}
}
