package engine

import (
	"time"

	"holdfast/backend/netio"
	"holdfast/proxy/internal/route"
)

// upstream is a queue of requests for the current master or for one replica. It outlives its connection:
// while there is none, requests wait in it.
//
// The queue holds the sent but unanswered requests first, and then the unsent requests. All requests
// therefore keep their order when the master changes.
type upstream struct {
	loop  *loop
	set   *upstreamSet
	shard *shard
	pool  *upstreamPool // the pool that this upstream belongs to
	node  *node         // the replica that gets the requests; nil if they go to whichever node is the master
	owner *client       // the client that uses this dedicated upstream; nil if shared or idle

	queue      queue
	conn       *upstreamConn // the connection to the node; nil while disconnected
	dialling   bool
	arriving   bool         // a reload is in progress, and the old proxy process is handing this connection over
	failures   int          // consecutive failed connection attempts
	retryTimer *netio.Timer // fires when the next connection attempt is due
	triedAddr  string       // address of the last connection attempt
	attempt    int          // number of the latest attempt; results of earlier ones are ignored
	holdTimer  *netio.Timer // fires when the oldest waiting request reaches hold-timeout
	graceTimer *netio.Timer // limits how long a replaced master may still answer the requests in flight
	downReason string       // why there is no connection, for error messages

	willSettle    bool      // a call of settle is scheduled: the upstream is listed in loop.toSettle
	willSend      bool      // a call of send is scheduled: the upstream is listed in loop.toSend
	held          heldUsage // requests and bytes waiting here for a connection; they count toward hold-max-commands and hold-max-bytes
	lost          *lostConn // the previous connection, until the outcomes of its requests are known
	closed        bool      // the upstream is permanently closed
	dedicated     bool      // the upstream serves only one client at a time, its owner
	singleUse     bool      // no other client may reuse the connection, because MONITOR or CLIENT TRACKING has left state on the node
	subscriptions *subscriptions
	broadcast     *broadcast   // non-nil if subscribers share this upstream
	scriptWatch   *scriptWatch // non-nil while a script is queued for a plain master

	bookmark          bookmark        // in a group, where the subscriptions resume
	subscriptionsLost bool            // the connection was lost, and the subscriptions are not yet restored
	brokeDuring       masterTerm      // identifies the master that was connected when the subscriptions were lost; may be zero
	cutByMaster       bool            // the master closed the previous connection, and no dial has failed since
	flushTimer        *netio.Timer    // fires after hold-timeout without a connection, and tells a CLIENT TRACKING client to flush its cache
	awaitedBy         *resubscription // set while publishers wait for this upstream to resubscribe on a new master; otherwise nil
	dialCounted       bool            // a successful dial was already counted as progress in resubscribing; retries do not count (see noteDialled)

	idleSince        uint32           // when a dedicated upstream became idle, in ms since the proxy started
	dryRun           bool             // this upstream only has the node validate the commands after MULTI, and never executes them (dryrun.go)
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
func (u *upstream) ready() bool {
	return u.conn != nil && u.conn.takesRequests() && u.graceTimer == nil && (u.node != nil || u.shard.serves)
}

// leadsToMaster reports whether the requests go to the current master.
func (u *upstream) leadsToMaster() bool { return u.node == nil }

// target returns which kind of destination this upstream is: a connection dedicated to one client, a
// replica, or the master.
func (u *upstream) target() route.Target {
	switch {
	case u.dedicated:
		return route.ToDedicated
	case u.node != nil:
		return route.ToReplica
	}
	return route.ToMaster
}

// push queues a request. It is sent at the end of the current event handler or loop iteration.
func (u *upstream) push(e entry, frame []byte) {
	u.prepareScripts(e.cmd, frame)
	if !u.ready() {
		u.beginHold(&e, len(frame))
	}
	u.queue.push(e, frame)
	u.settleSoon()
}

// settleSoon schedules u.settle, which sends the queued requests or starts to reconnect, for the end
// of the current event handler.
func (u *upstream) settleSoon() {
	if !u.willSettle {
		u.willSettle = true
		u.loop.toSettle = append(u.loop.toSettle, u)
	}
}

// settle sends the queued requests, or keeps them waiting if there is no usable connection. If clients
// share the upstream, sending is deferred to the end of the event loop's iteration, so that one write
// carries all their requests. This adds little delay, because an iteration ends as soon as no input is
// ready. If the node is busy, settle waits for a larger batch (queue.shouldGather).
func (u *upstream) settle() {
	u.willSettle = false
	if u.queue.localReplies > 0 {
		u.deliverLocalReplies()
	}
	switch {
	case u.closed:
	case !u.ready():
		u.hold()
	case !u.queue.hasUnsent():
	case u.dedicated:
		u.send()
	case u.queue.shouldGather(): // wait for a larger batch; settle runs again when replies arrive
	case !u.willSend:
		u.willSend = true
		u.loop.toSend = append(u.loop.toSend, u)
	}
}

// send writes the unsent requests to the connection.
func (u *upstream) send() {
	if !u.queue.hasUnsent() || !u.ready() || u.scriptWatch.stalled() {
		return
	}
	if u.node != nil {
		u.loop.replicaWatch.arm()
	} else if !u.conn.native {
		u.loop.pauseWatch.arm()
	}
	if rounds := u.pool.rounds; rounds != nil {
		rounds.beforeSend(u)
	}
	uc := u.conn
	uc.term = u.shard.term
	most := min(uc.room(), u.sendable(), u.queue.beforeBarrier(), u.shard.lookups.admits(u))
	if most > 0 && u.queue.inFlight() == 0 { // all earlier requests are answered, so the replication position uc.position includes their writes
		uc.unchangedAt = uc.position
	}
	for notice := uc.notices.next(uc, most); most > 0 && u.conn == uc && u.queue.hasUnsent(); notice = nil {
		b := u.queue.markSent(most) // mark the requests as sent before writing, because a failed write handles the connection's loss at once
		if !uc.notices.write(uc, notice, b) {
			u.queue.unmarkSent(b) // upstreamConn.Drained retries when the socket accepts data again
			return
		}
		most -= b.entries
	}
}

// connected is called when the handshake has completed. It resolves the requests of a lost connection,
// and sends the requests that have been waiting.
func (u *upstream) connected() {
	u.closeAtLinkGap(u.conn, "the proxy was not connected to a master")
	u.closeAfterGap(u.downReason)
	if !u.subscriptionsLost {
		u.bookmark = newBookmark(u.conn)
	}
	u.failures, u.downReason = 0, ""
	if u.leadsToMaster() {
		u.shard.unreachable = false
		u.shard.noteMasterProcess(u.conn)
	}
	u.loop.engine.logReached(u.conn.addr)
	u.resolveLost()
	u.prepareHeldScripts()
	u.resolveRefusedScripts()
	u.sendHeld()
}

// sendHeld schedules the requests that were waiting for a connection to be sent, if the upstream can
// send now.
func (u *upstream) sendHeld() {
	if !u.ready() {
		return
	}
	u.restoreSubscriptions()
	u.held.release(u)
	u.updateHeld()
	u.settleSoon()
	u.loop.retryOverflow()
}

// disconnect abandons the connection and decides the outcome of each queued request. If refused is
// true, the node has executed none of the queued requests. Otherwise it may have executed any that
// were sent.
func (u *upstream) disconnect(why string, refused bool) {
	uc := u.conn
	if uc == nil {
		return
	}
	u.loop.engine.masterOnly.groupPause.excuse(u)
	u.conn = nil
	uc.abandon()
	u.userMayBeGone = uc.open && u == u.pool.master && u.set.key.cred.Login
	u.graceTimer.Stop()
	u.graceTimer = nil
	u.downReason = why
	u.set.key.tracker.lost(u, uc)
	u.requeue(uc, refused)
	u.shard.lookups.addQueued(u)
	if u.owner != nil {
		u.owner.tx.loseWatch()
	}
	u.closeAtLinkGap(uc, why)
	u.loseSubscriptions(uc, refused)
	u.settleSoon()
}

// deliverLocalReplies forwards the replies that the proxy made itself, up to the first request
// that still waits for a node.
func (u *upstream) deliverLocalReplies() {
	for u.queue.len() > 0 && u.queue.peek().kind == kindLocalReply {
		e := *u.queue.peek()
		u.queue.pop()
		if uc := u.conn; uc != nil && uc.toResend != nil && uc.toResend.hasClient(e.client) {
			uc.toResend.push(e, nil) // the reply must not overtake an earlier request of this client that will be resent
			continue
		}
		reply := e.localReply()
		if e.extra.changesConnection {
			broke := u.brokeDuring
			u.disconnect("a transaction changed the connection's settings", true)
			u.brokeDuring = broke // undo u.disconnect's record that the master refused a request: it was the proxy that chose to reconnect
		}
		if e.client != nil {
			e.answer(reply)
		}
	}
}

// followMaster connects to the new master after a change of the topology. A replaced master
// gets a grace period to answer what it was sent.
func (u *upstream) followMaster() {
	if u.node != nil || u.closed {
		return
	}
	uc := u.conn
	if u.addr() != u.triedAddr {
		u.forgetAttempts()
		u.shard.lookups.addQueued(u)
	}
	switch {
	case uc == nil || u.shard.isMaster(uc):
		u.sendHeld()
	case uc.open && u.queue.inFlight() == 0 && uc.drainMessages():
	case !uc.open || u.queue.inFlight() == 0:
		u.disconnect(masterChanged, false)
		return
	case u.graceTimer == nil:
		u.graceTimer = u.loop.io.After(u.shard.grace(), u.endGrace)
		uc.recallBlocked()
	}
	u.settleSoon()
}

// endGrace drops the connection to a replaced master. A cluster node that has not failed gets more time:
// after CLUSTER FAILOVER it redirects the requests that it has paused, once it has learned of its new role.
// So does a working node from which a blocked command is being recalled, or whose reply nobody else can give.
func (u *upstream) endGrace() {
	drop := func() { u.disconnect(masterChanged, false) }
	if v := u.loop.cluster; u.conn != nil && (v != nil && v.isWorking(u.conn.addr) || u.conn.awaitsRecall() || u.conn.aloneKnowsAnOutcome()) {
		u.graceTimer = u.loop.io.After(plannedGrace, drop)
	} else {
		drop()
	}
}

// forgetAttempts cancels the connection attempt and backoff for a previous master, so that the new one is
// tried immediately.
func (u *upstream) forgetAttempts() {
	u.attempt++
	u.dialling, u.failures = false, 0
	u.retryTimer.Stop()
	u.retryTimer = nil
}

// dial begins to connect, unless that is in progress.
func (u *upstream) dial() {
	if u.conn != nil || u.dialling || u.retryTimer != nil || u.closed {
		return
	}
	if u.arriving || u.owner != nil && u.owner.moving == offered { // a reload is handing this upstream from the old proxy process to the new; only one of them may reconnect
		return
	}
	addr := u.addr()
	if addr == "" {
		u.downReason = "no master is known yet"
		return // shard.setTopology triggers another attempt
	}
	u.attempt++
	u.dialling, u.triedAddr = true, addr
	if !u.dedicated {
		u.connect(addr, func() {})
		return
	}
	attempt, dials := u.attempt, &u.loop.nodeAt(addr).dials
	dials.add(func() bool {
		wanted := attempt == u.attempt && !u.closed
		if wanted {
			u.connect(addr, dials.done)
		}
		return wanted
	})
}

// connect dials the node at addr and starts the handshake. It calls ended() exactly once: when the
// attempt fails, when the handshake finishes, or when the handshake has run for the duration
// maxSlotHold.
func (u *upstream) connect(addr string, ended func()) {
	attempt, cfg := u.attempt, u.loop.engine.cfg
	opts := netio.DialOptions{Timeout: cfg.ConnectTimeout, Unacknowledged: cfg.TCPUserTimeout, TLS: u.loop.engine.nodes.TLS}
	u.loop.io.Dial(addr, opts, func(conn *netio.Conn, err error) netio.Session {
		if err != nil || attempt != u.attempt || u.closed {
			ended()
		}
		if attempt != u.attempt {
			return nil
		}
		u.dialling = false
		switch {
		case err != nil:
			u.userMayBeGone = false // the dial failed, so do not dial again merely to check whether the ACL user still exists
			u.brokeDuring.noteDialError(err)
			u.cutByMaster = false
			u.loop.engine.logUnreachable(addr, err)
			u.connectLater(err.Error())
			return nil
		case u.closed:
			return nil
		}
		u.awaitedBy.noteDialled(u)
		uc := newUpstreamConn(u, conn, addr)
		uc.dialSlot = dialSlot{ended, u.loop.io.After(maxSlotHold, uc.dialSlot.release)}
		return uc
	})
}

func (u *upstream) addr() string {
	if u.node != nil {
		return u.node.addr
	}
	if u.shard.topology == nil {
		return ""
	}
	return u.shard.topology.Master.Addr
}

// connectLater records why there is no connection, and plans the next attempt. The requests to a
// replica go to the master instead.
func (u *upstream) connectLater(why string) {
	u.downReason = why
	if u.node != nil {
		u.node.noteFailure(u.loop)
		u.moveToMaster()
		return
	}
	u.shard.lookups.addQueued(u)
	if v := u.loop.cluster; v != nil {
		v.noteUnreachable(u.shard)
	}
	wait := min(firstRetry<<min(u.failures, 10), lastRetry)
	u.failures++
	if u.retryTimer == nil {
		u.retryTimer = u.loop.io.After(wait, func() {
			u.retryTimer = nil
			u.settleSoon()
		})
	}
	u.settleSoon()
}

// close ends an upstream that has no requests any more.
func (u *upstream) close() {
	u.closed = true
	u.owner = nil
	if uc := u.conn; uc != nil {
		u.set.key.tracker.lost(u, uc)
		u.conn = nil
		uc.abandon()
	}
	u.endAwaited()
	for _, t := range []*netio.Timer{u.retryTimer, u.holdTimer, u.graceTimer, u.flushTimer} {
		t.Stop()
	}
	u.held.release(u)
	u.queue = queue{}
}
