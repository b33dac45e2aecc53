package engine

import (
	"time"

	"holdfast/backend/netio"
	"holdfast/proxy/internal/link"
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

	fifo       fifo
	conn       *queueConn // the connection to the node; nil while disconnected
	dialling   bool
	arriving   bool         // a reload is in progress, and the old proxy process is handing this connection over
	failures   int          // consecutive failed connection attempts
	retryTimer *netio.Timer // fires when the next connection attempt is due
	triedAddr  string       // address of the last connection attempt
	attempt    int          // number of the latest attempt; results of earlier ones are ignored
	holdTimer  *netio.Timer // fires when the oldest waiting request reaches hold-timeout
	graceTimer *netio.Timer // limits how long a replaced master may still answer the requests in flight
	downReason string       // why there is no connection, for error messages

	willSettle  bool         // a call of settle is scheduled: the node queue is listed in loop.toSettle
	willSend    bool         // a call of send is scheduled: the node queue is listed in loop.toSend
	held        heldUsage    // requests and bytes waiting here for a connection; they count toward hold-max-commands and hold-max-bytes
	lost        *lostConn    // the previous connection, until the outcomes of its requests are known
	closed      bool         // the node queue is permanently closed
	dedicated   bool         // the node queue serves only one client at a time, its owner
	singleUse   bool         // no other client may reuse the connection, because MONITOR or CLIENT TRACKING has left state on the node
	mirror      *mirror      // non-nil if the owner has subscriptions, tracking or similar state on the node
	broadcast   *broadcast   // non-nil if subscribers share this node queue
	scriptWatch *scriptWatch // non-nil while a script is queued for a plain master

	restorer subscriber.Restorer
	awaited  awaited

	idleSince        uint32           // when a dedicated node queue became idle, in ms since the proxy started
	dryRun           bool             // this node queue only has the node validate the commands after MULTI, and never executes them (dryrun.go)
	dryRunBytes      int              // if dryRun is set, the bytes of commands queued after MULTI on the current connection
	loginError       []byte           // the error with which the master rejected the login at loginRefusedAt
	loginRefusedAt   uint32           // when the node last rejected the user's login, in ms since the proxy started; 0 if never
	comparedRights   rightsComparison // whether a replica gives the user the permissions that the master does (userrights.go)
	rightsWantedAt   uint32           // when the proxy began to wait for a comparison of the user's ACLs on replica and master, in ms on its clock
	rightsComparedAt uint32           // when the user's ACLs on replica and master were last compared; 0 if not since rightsWantedAt
	userChanges      uint64           // last seen value of Engine.userChanges, a counter of ACL changes; if it has changed, comparedRights is outdated
	userMayBeGone    bool             // the connection was lost, and the ACL user that it logged in as may have been deleted since
	deletionsAtCut   deletionCount    // from the handshake of a connection that the master has closed, until the next one opens
}

const masterChanged = "the master has changed"

// Reconnect backoff and grace periods.
const (
	firstRetry = 10 * time.Millisecond
	lastRetry  = 250 * time.Millisecond
	// switchGrace is how long the proxy waits for a replaced master to answer the requests in flight.
	// After a planned switchover, for example, its last replies are still on their way.
	switchGrace = 100 * time.Millisecond
	// plannedGrace is used instead of switchGrace when the change of master is known to be a planned
	// switchover. The old master is then alive, and an event loop with a thousand connections to it
	// may need this long to read their last replies.
	plannedGrace = 2 * time.Second
)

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
	if !nq.fifo.hasUnsent() || !nq.ready() || nq.scriptWatch.stalled() {
		return
	}
	if nq.node != nil {
		nq.loop.replicaWatch.arm()
	} else if nq.shard.cutOff.check(nq.shard) {
		return
	} else if !nq.conn.native {
		nq.loop.pauseWatch.arm()
	}
	if rounds := nq.pool.rounds; rounds != nil {
		rounds.beforeSend(nq)
	}
	qc := nq.conn
	qc.term = nq.shard.term
	most := min(qc.room(), nq.sendable(), nq.fifo.beforeBarrier(), nq.shard.lookups.admits(nq))
	if most > 0 && nq.fifo.inFlight() == 0 { // all earlier requests are answered, so the replication position qc.position includes their writes
		qc.unchangedAt = qc.position
	}
	for notice := qc.notices.next(qc, most); most > 0 && nq.conn == qc && nq.fifo.hasUnsent(); notice = nil {
		b := nq.fifo.markSent(most) // mark the requests as sent before writing, because a failed write handles the connection's loss at once
		if !qc.notices.write(qc, notice, b) {
			nq.fifo.unmarkSent(b) // queueConn.Drained retries when the socket accepts data again
			return
		}
		most -= b.entries
	}
}

// connected is called when the handshake has completed. It resolves the requests of a lost connection,
// and sends the requests that have been waiting.
func (nq *nodeQueue) connected() {
	nq.closeAtLinkGap(nq.conn, "the proxy was not connected to a master")
	nq.closeAfterGap(nq.downReason)
	nq.failures, nq.downReason = 0, ""
	if nq.leadsToMaster() {
		nq.shard.unreachable = false
		nq.shard.noteMasterProcess(nq.conn)
	}
	nq.loop.engine.logReached(nq.conn.addr)
	nq.resolveLost()
	nq.prepareHeldScripts()
	nq.resolveRefusedScripts()
	nq.sendHeld()
}

// sendHeld schedules the requests that were waiting for a connection to be sent, if the node queue can send now.
func (nq *nodeQueue) sendHeld() {
	if !nq.ready() {
		return
	}
	nq.restoreSubscriptions()
	nq.held.release(nq)
	nq.updateHeld()
	nq.settleSoon()
	nq.loop.retryOverflow()
}

// disconnect abandons the connection and decides the outcome of each queued request. If refused is
// true, the node has executed none of the queued requests. Otherwise it may have executed any that
// were sent.
func (nq *nodeQueue) disconnect(cause link.Cause, why string) {
	qc := nq.conn
	if qc == nil {
		return
	}
	nq.loop.engine.masterOnly.groupPause.excuse(nq)
	nq.conn = nil
	qc.abandon()
	nq.userMayBeGone = qc.open && nq == nq.pool.master && nq.set.key.cred.Login
	nq.graceTimer.Stop()
	nq.graceTimer = nil
	nq.downReason = why
	nq.set.key.tracker.lost(nq, qc)
	nq.requeue(qc, !cause.MayHaveExecuted())
	nq.shard.lookups.addQueued(nq)
	if nq.owner != nil {
		nq.owner.tx.loseWatch()
	}
	nq.closeAtLinkGap(qc, why)
	nq.loseSubscriptions(qc.master(), cause)
	nq.settleSoon()
}

// deliverLocalReplies forwards the replies that the proxy made itself, up to the first request
// that still waits for a node.
func (nq *nodeQueue) deliverLocalReplies() {
	for nq.fifo.len() > 0 && nq.fifo.peek().kind == kindLocalReply {
		e := *nq.fifo.peek()
		nq.fifo.pop()
		if qc := nq.conn; qc != nil && qc.toResend != nil && qc.toResend.hasClient(e.client) {
			qc.toResend.push(e, nil) // the reply must not overtake an earlier request of this client that will be resent
			continue
		}
		reply := e.localReply()
		if e.extra.changesConnection {
			nq.disconnect(link.Reconfigured, "a transaction changed the connection's settings")
		}
		if e.client != nil {
			e.answer(reply)
		}
	}
}

// followMaster connects to the new master after a change of the topology. A replaced master
// gets a grace period to answer what it was sent.
func (nq *nodeQueue) followMaster() {
	if nq.node != nil || nq.closed {
		return
	}
	qc := nq.conn
	if nq.addr() != nq.triedAddr {
		nq.forgetAttempts()
		nq.shard.lookups.addQueued(nq)
	}
	switch {
	case qc == nil || nq.shard.isMaster(qc):
		nq.sendHeld()
	case qc.open && nq.fifo.inFlight() == 0 && nq.drainMessages():
	case !qc.open || nq.fifo.inFlight() == 0:
		nq.disconnect(link.Dropped, masterChanged)
		return
	case nq.graceTimer == nil:
		nq.graceTimer = nq.loop.io.After(nq.shard.grace(), nq.endGrace)
		qc.recallBlocked()
	}
	nq.settleSoon()
}

// endGrace drops the connection to a replaced master. A cluster node that has not failed gets more time:
// after CLUSTER FAILOVER it redirects the requests that it has paused, once it has learned of its new role.
// So does a working node from which a blocked command is being recalled, or whose reply nobody else can give.
func (nq *nodeQueue) endGrace() {
	drop := func() { nq.disconnect(link.Dropped, masterChanged) }
	if v := nq.loop.cluster; nq.conn != nil && (v != nil && v.isWorking(nq.conn.addr) || nq.conn.awaitsRecall() || nq.conn.aloneKnowsAnOutcome()) {
		nq.graceTimer = nq.loop.io.After(plannedGrace, drop)
	} else {
		drop()
	}
}

// forgetAttempts cancels the connection attempt and backoff for a previous master, so that the new one is
// tried immediately.
func (nq *nodeQueue) forgetAttempts() {
	nq.attempt++
	nq.dialling, nq.failures = false, 0
	nq.retryTimer.Stop()
	nq.retryTimer = nil
}

// dial begins to connect, unless that is in progress.
func (nq *nodeQueue) dial() {
	if nq.conn != nil || nq.dialling || nq.retryTimer != nil || nq.closed {
		return
	}
	if nq.arriving || nq.owner != nil && nq.owner.moving == offered { // a reload is handing this node queue from the old proxy process to the new; only one of them may reconnect
		return
	}
	addr := nq.addr()
	if addr == "" {
		nq.downReason = "no master is known yet"
		return // shard.setTopology triggers another attempt
	}
	nq.attempt++
	nq.dialling, nq.triedAddr = true, addr
	if !nq.dedicated {
		nq.connect(addr, func() {})
		return
	}
	attempt, dials := nq.attempt, &nq.loop.nodeAt(addr).dials
	dials.add(func() bool {
		wanted := attempt == nq.attempt && !nq.closed
		if wanted {
			nq.connect(addr, dials.done)
		}
		return wanted
	})
}

// connect dials the node at addr and starts the handshake. It calls ended() exactly once: when the
// attempt fails, when the handshake finishes, or when the handshake has run for the duration
// maxSlotHold.
func (nq *nodeQueue) connect(addr string, ended func()) {
	attempt, cfg := nq.attempt, nq.loop.engine.cfg
	opts := netio.DialOptions{Timeout: cfg.ConnectTimeout, Unacknowledged: cfg.TCPUserTimeout, TLS: nq.loop.engine.nodes.TLS}
	nq.loop.io.Dial(addr, opts, func(conn *netio.Conn, err error) netio.Session {
		if err != nil || attempt != nq.attempt || nq.closed {
			ended()
		}
		if attempt != nq.attempt {
			return nil
		}
		nq.dialling = false
		switch {
		case err != nil:
			nq.userMayBeGone = false // the dial failed, so do not dial again merely to check whether the ACL user still exists
			nq.restorer.DialFailed(err)
			nq.loop.engine.logUnreachable(addr, err)
			nq.connectLater(err.Error())
			return nil
		case nq.closed:
			return nil
		}
		nq.awaited.noteDialled()
		qc := newQueueConn(nq, conn, addr)
		qc.dialSlot = dialSlot{ended, nq.loop.io.After(maxSlotHold, qc.dialSlot.release)}
		return qc
	})
}

func (nq *nodeQueue) addr() string {
	if nq.node != nil {
		return nq.node.addr
	}
	if nq.shard.topology == nil {
		return ""
	}
	return nq.shard.topology.Master.Addr
}

// connectLater records why there is no connection, and plans the next attempt. The requests to a
// replica go to the master instead.
func (nq *nodeQueue) connectLater(why string) {
	nq.downReason = why
	if nq.node != nil {
		nq.node.noteFailure(nq.loop)
		nq.moveToMaster()
		return
	}
	nq.shard.lookups.addQueued(nq)
	if v := nq.loop.cluster; v != nil {
		v.noteUnreachable(nq.shard)
	}
	wait := min(firstRetry<<min(nq.failures, 10), lastRetry)
	nq.failures++
	if nq.retryTimer == nil {
		nq.retryTimer = nq.loop.io.After(wait, func() {
			nq.retryTimer = nil
			nq.settleSoon()
		})
	}
	nq.settleSoon()
}

// close ends a node queue that has no requests any more.
func (nq *nodeQueue) close() {
	nq.closed = true
	nq.owner = nil
	if qc := nq.conn; qc != nil {
		nq.set.key.tracker.lost(nq, qc)
		nq.conn = nil
		qc.abandon()
	}
	nq.awaited.end()
	for _, t := range []*netio.Timer{nq.retryTimer, nq.holdTimer, nq.graceTimer} {
		t.Stop()
	}
	nq.held.release(nq)
	nq.fifo = fifo{}
}
