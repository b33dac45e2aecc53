package proxy

import (
	"time"

	"holdfast/backend/netio"
)

// upstream is a queue of requests to "the master", or to one replica, from sessions that may
// share a connection. The queue outlives its connection: while there is none, the requests wait
// in it.
//
// Requests that were sent and not answered stand first, then those that were not sent, then new
// ones. So their order survives every change of master.
type upstream struct {
	loop  *loop
	set   *upstreamSet
	node  *node   // the replica; nil: whoever is the master
	owner *client // the client that has a dedicated upstream to itself; nil: it is shared, or idle

	queue      queue
	conn       *upstreamConn // nil while there is none
	dialling   bool
	failures   int          // attempts to connect that failed since the last one that did not
	retryTimer *netio.Timer // runs until the next attempt to connect
	triedAddr  string       // where the last attempt went
	attempt    int          // its number; what an earlier one comes to does not count
	holdTimer  *netio.Timer // runs until the first held request has waited for hold-timeout
	graceTimer *netio.Timer // runs while a replaced master may still answer what it was sent
	downReason string       // why there is no connection, for error texts

	willSettle    bool      // it is in loop.toSettle
	willSend      bool      // it is in loop.toSend
	held          heldUsage // its part of the requests that the proxy holds
	lost          *lostConn // the connection before this one, until the next master has said what became of its requests; else nil
	closed        bool      // nobody uses it any more
	dedicated     bool      // it serves one client at a time, the owner
	singleUse     bool      // no other client may get it (MONITOR cannot be taken back)
	subscriptions *subscriptions
	broadcast     *broadcast // of many subscribers; nil: it is another upstream

	subscriptionsLost bool            // with the connection, and no node has confirmed them since
	awaitedBy         *resubscription // counts it as long as they are lost; nil: none does

	idleSince        uint32           // when a dedicated upstream came into the pool, coarse
	dryRun           bool             // requests are queued there after MULTI and never executed (dryrun.go)
	dryRunBytes      int              // queued after the MULTI of such an upstream
	loginRefusedAt   uint32           // when a replica last refused to log in the user, coarse; 0: it has not
	comparedRights   rightsComparison // whether a replica gives the user the rights that the master does (replicarights.go)
	rightsWantedAt   uint32           // when the comparison was first wanted, or a change of users made it doubtful, coarse
	rightsComparedAt uint32           // when both nodes were last asked, coarse; 0: not since rightsWantedAt
	userChanges      uint64           // the proxy's count of changed users at that time
	userMayBeGone    bool             // the connection was lost, and the user may have been deleted since
}

// Pauses of an upstream.
const (
	firstRetry = 10 * time.Millisecond
	lastRetry  = 250 * time.Millisecond
	// switchGrace is how long a replaced master may still answer what it was sent: in a planned
	// switchover its last replies are on their way.
	switchGrace = 100 * time.Millisecond
	chokedRetry = time.Millisecond
)

// ready reports whether requests can be sent now.
func (u *upstream) ready() bool {
	return u.conn != nil && u.conn.takesRequests() && u.graceTimer == nil && (u.node != nil || u.loop.masterServes())
}

// leadsToMaster reports whether the requests go to the present master.
func (u *upstream) leadsToMaster() bool { return u.node == nil }

// target is what route calls this upstream.
func (u *upstream) target() target {
	switch {
	case u.dedicated:
		return toDedicated
	case u.broadcast != nil:
		return toBroadcast
	case u.node != nil:
		return toReplica
	}
	return toMaster
}

// push queues a request. It is sent when the loop's handler ends, or its turn.
func (u *upstream) push(e entry, frame []byte) {
	if !u.ready() {
		e.heldSince = u.loop.proxy.clock.now()
		u.held.set(&u.loop.proxy.hold, u.held.commands+1, u.held.bytes+int64(len(frame)))
	}
	u.queue.push(e, frame)
	u.settleSoon()
}

// settleSoon has the loop call settle when its present handler ends.
func (u *upstream) settleSoon() {
	if !u.willSettle {
		u.willSettle = true
		u.loop.toSettle = append(u.loop.toSettle, u)
	}
}

// settle sends what is queued, or holds it while it cannot be sent. Requests on a shared
// upstream leave at the end of the loop's turn, so that those of many clients take one write,
// and one read at the node. A turn ends as soon as no more input has come, so a lone request
// hardly waits. While the node has plenty to do, requests gather for longer
// (queue.shouldGather).
func (u *upstream) settle() {
	u.willSettle = false
	if u.queue.localReplies > 0 {
		u.deliverLocalReplies()
	}
	switch {
	case u.closed:
	case !u.ready():
		u.hold()
	case len(u.queue.unsent()) == 0:
	case u.dedicated:
		u.send()
	case u.queue.shouldGather(): // deliver looks again
	case !u.willSend:
		u.willSend = true
		u.loop.toSend = append(u.loop.toSend, u)
	}
}

// send writes the unsent requests to the connection.
func (u *upstream) send() {
	if len(u.queue.unsent()) == 0 || !u.ready() {
		return
	}
	if u.node != nil {
		u.loop.replicaWatch.arm()
	}
	uc := u.conn
	b, sent, mark := u.queue.markSent(min(uc.room(), u.mayLeave())) // before Send, inside which the connection may end
	if len(b) == 0 {
		return
	}
	if sent == u.queue.head { // nothing is in flight: position covers all that was executed
		uc.unchangedAt = uc.position
	}
	if !uc.nc.Send(b) && u.conn == uc {
		u.queue.unmarkSent(sent, mark)
		u.loop.io.After(chokedRetry, u.settleSoon)
	}
}

// connected is called when the handshake is over. What was held can go out then.
func (u *upstream) connected() {
	u.failures, u.downReason = 0, ""
	u.loop.proxy.logReached(u.conn.addr)
	u.restoreSubscriptions()
	u.resolveLost()
	u.sendHeld()
}

// sendHeld has the held requests sent, if the upstream is ready.
func (u *upstream) sendHeld() {
	if !u.ready() {
		return
	}
	u.held.release(u)
	u.settleSoon()
	u.loop.retryOverflow()
}

// disconnect gives up the connection and decides what becomes of each queued request. refused
// says that the node executed nothing from the head of the queue on. Otherwise it may have
// executed whatever was sent.
func (u *upstream) disconnect(why string, refused bool) {
	uc := u.conn
	if uc == nil {
		return
	}
	u.conn = nil
	uc.abandon()
	u.userMayBeGone = uc.open && u == u.set.master && u.set.key.cred.login
	u.graceTimer.Stop()
	u.graceTimer = nil
	u.downReason = why
	u.requeue(uc, refused)
	if u.owner != nil {
		u.owner.dedicatedLost()
	}
	u.subscriptionsLost = u.subscriptions != nil || u.broadcast != nil
	u.settleSoon()
}

// deliverLocalReplies passes on the replies that the proxy made itself, up to the first request
// that still waits for a node.
func (u *upstream) deliverLocalReplies() {
	for u.queue.len() > 0 && u.queue.peek().kind == kindLocalReply {
		e := *u.queue.peek()
		u.queue.pop()
		if uc := u.conn; uc != nil && uc.toResend != nil && uc.toResend.hasClient(e.client) {
			uc.toResend.push(e, nil) // not before the request that is sent again
			continue
		}
		reply := e.localReply()
		if e.extra.changesConnection {
			u.disconnect("its session has changed", true)
		}
		if e.client != nil {
			if !e.noReply {
				e.client.write(reply)
			}
			e.client.countAnswered(1)
		}
	}
}

// followMaster connects to the new master after a change of the topology. A replaced master
// gets switchGrace to answer what it was sent.
func (u *upstream) followMaster() {
	if u.node != nil || u.closed {
		return
	}
	uc := u.conn
	if u.addr() != u.triedAddr {
		u.forgetAttempts()
	}
	switch {
	case uc == nil || u.loop.isMaster(uc):
		u.sendHeld()
	case !uc.open || u.queue.inFlight() == 0:
		u.disconnect("the master has changed", false)
		return
	case u.graceTimer == nil:
		u.graceTimer = u.loop.io.After(switchGrace, func() { u.disconnect("the master has changed", false) })
	}
	u.settleSoon()
}

// forgetAttempts gives up an attempt to connect and the pause after it. They were meant for another
// node than the present master, which may be reachable at once.
func (u *upstream) forgetAttempts() {
	u.attempt++
	u.dialling, u.failures = false, 0
	u.retryTimer.Stop()
	u.retryTimer = nil
}

// dial begins to connect, unless that is under way.
func (u *upstream) dial() {
	if u.conn != nil || u.dialling || u.retryTimer != nil || u.closed {
		return
	}
	addr := u.addr()
	if addr == "" {
		u.downReason = "no master is known yet"
		return // setTopology calls again
	}
	u.attempt++
	u.dialling, u.triedAddr = true, addr
	attempt := u.attempt
	cfg := u.loop.proxy.cfg
	opts := netio.DialOptions{Timeout: cfg.ConnectTimeout, Unacknowledged: cfg.TCPUserTimeout, TLS: u.loop.proxy.outward}
	u.loop.io.Dial(addr, opts, func(conn *netio.Conn, err error) netio.Session {
		if attempt != u.attempt {
			return nil
		}
		u.dialling = false
		switch {
		case err != nil:
			u.userMayBeGone = false // there is no one to ask
			u.loop.proxy.logUnreachable(addr, err)
			u.connectLater(err.Error())
			return nil
		case u.closed:
			return nil
		}
		return newUpstreamConn(u, conn, addr)
	})
}

func (u *upstream) addr() string {
	if u.node != nil {
		return u.node.addr
	}
	if u.loop.topology == nil {
		return ""
	}
	return u.loop.topology.Master.Addr
}

// connectLater notes why there is no connection, and plans the next attempt. The requests to a
// replica go to the master instead.
func (u *upstream) connectLater(why string) {
	u.downReason = why
	if u.node != nil {
		u.node.noteFailure(u.loop)
		u.moveToMaster()
		return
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
		u.conn = nil
		uc.abandon()
	}
	u.endAwaited()
	for _, t := range []*netio.Timer{u.retryTimer, u.holdTimer, u.graceTimer} {
		t.Stop()
	}
	u.held.remove(u)
	u.queue = queue{}
}
