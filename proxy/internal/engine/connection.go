package engine

import (
	"cmp"

	"holdfast/backend/netio"
	"holdfast/proxy/internal/discovery"
	"holdfast/proxy/internal/link"
)

// This file has the life of a node queue's connection. The node or the network may end it (Closed), or the proxy may,
// as after a refusal or a change of master. The loss itself closes no client, but a gap or a refused login may. Then:
//
//  1. disconnect tells every owner of state, and decides for each request whether it is resent, fails or stays pending.
//  2. While there is no connection, nodeQueue.hold keeps the requests in order, and dials with a backoff. A request that
//     has waited for hold-timeout fails with -UNAVAILABLE, or with -UNKNOWN if it may have been executed.
//  3. The handshake logs in, and asks a Holdfast master about the pending requests.
//  4. connected answers or resends these. Then the subscriptions are restored, and the held requests follow.
//
// Package link has the rules for a request in flight. A plain Redis cannot be asked, so there a write gets -UNKNOWN.
// A blocked pop counts as a write: only if it is known to have taken nothing is it resent, with the rest of its timeout.
// The proxy buffers a transaction until EXEC, and sends it as one request. Only its WATCH needs care (rewatch.go).

// Closed implements netio.Session: the node, or an error, has ended the connection.
func (qc *queueConn) Closed(_ *netio.Conn, err error) {
	nq := qc.nodeQueue
	if nq == nil {
		return
	}
	why := qc.addr + " closed the connection"
	if err != nil {
		why = "the connection to " + qc.addr + " was lost: " + err.Error()
	}
	if qc.open {
		nq.login.Cut(qc.handshake.deletions)
		nq.cutBy = qc.nodeProcess()
	} else if !qc.handshake.answered { // a relay accepts connections while the node behind it is down
		nq.loop.engine.logUnreachable(qc.addr, discovery.Failure{Why: why, Network: err != nil})
	}
	qc.node.hasClosed = qc.node.hasClosed || qc.open
	nq.disconnect(link.CauseOf(err), why)
	nq.connectLater(why)
}

// nodeProcess names the process at the other end, as far as the handshake has shown it.
func (qc *queueConn) nodeProcess() nodeProcess {
	return nodeProcess{qc.addr, cmp.Or(qc.hello.RunID, qc.process)}
}

type nodeProcess struct {
	addr  string
	runID string // empty if unknown, as for a connection to Redis that a reload has handed over
}

func (p nodeProcess) mayBe(other nodeProcess) bool {
	runUnknown := p.runID == "" || other.runID == ""
	return p.addr == other.addr && (runUnknown || p.runID == other.runID)
}

// fail drops the connection and schedules a reconnect.
func (qc *queueConn) fail(why string) {
	nq := qc.nodeQueue
	nq.disconnect(link.Dropped, why)
	nq.connectLater(why)
}

// disconnect abandons the connection. It lists what happens at that moment, whoever has ended the connection.
func (nq *nodeQueue) disconnect(cause link.Cause, why string) {
	qc := nq.conn
	if qc == nil {
		return
	}
	nq.loop.engine.masterOnly.groupPause.excuse(nq) // time spent in a CLIENT PAUSE does not count toward hold-timeout
	nq.detach().abandon()
	nq.attempts.noteDown(why)
	if qc.open && nq.leadsToMaster() {
		nq.loop.engine.leases.Lease().Doubt() // the master may have died
	}
	nq.login.Lose(qc.open && nq == nq.pool.master && nq.set.key.cred.Login)
	nq.set.key.tracker.lost(nq, qc) // in a cluster, a tracking client is told to flush its cache
	nq.requeue(qc, cause)
	nq.shard.lookups.addQueued(nq) // XREADs with $ get the IDs of their streams before the next master gets writes
	nq.interruptWatch()
	nq.closeAtLinkGap(qc, why) // with subscriber-gaps close, outside a group
	nq.loseSubscriptions(qc.master(), cause)
	nq.settleSoon()
}

// detach separates the node queue from its connection, and returns the connection.
func (nq *nodeQueue) detach() *queueConn {
	qc := nq.conn
	nq.graceTimer.Stop()
	nq.conn, nq.graceTimer = nil, nil
	nq.wasOpen = nq.wasOpen || qc.open
	return qc
}

// connected is called when the handshake has completed. It resolves the requests of a lost connection,
// and sends the requests that have been waiting.
func (nq *nodeQueue) connected() {
	nq.closeAtLinkGap(nq.conn, "the proxy was not connected to a master")
	nq.closeAfterGap(nq.attempts.reason)
	nq.attempts.noteOpen()
	nq.applicant, nq.cutBy = nil, nodeProcess{}
	if nq.leadsToMaster() {
		nq.shard.unreachable = false
		nq.shard.noteMasterProcess(nq.conn)
		nq.shard.room.noteConnected(nq)
	}
	nq.loop.engine.logReached(nq.conn.addr)
	nq.resolveLost() // the requests that were in flight get their outcomes
	nq.resolveWatch(nq.conn.handshake.rewatched)
	nq.prepareHeldScripts()
	nq.resolveRefusedScripts()
	nq.sendHeld()
}

// sendHeld schedules the requests that were waiting for a connection to be sent, if the node queue can send now.
func (nq *nodeQueue) sendHeld() {
	if !nq.ready() {
		return
	}
	nq.restoreSubscriptions() // ahead of all requests
	nq.held.release(nq)
	nq.updateHeld()
	nq.settleSoon()
	nq.loop.retryOverflow()
}

// close ends a node queue that has no requests any more.
func (nq *nodeQueue) close() {
	nq.closed = true
	nq.owner = nil
	if qc := nq.conn; qc != nil {
		nq.set.key.tracker.lost(nq, qc)
		nq.detach().abandon()
		if qc.receipt.servedOthers(&nq.fifo) { // or the link that only carries receipts would be opened again for its own
			nq.loop.receipts.noteEnded(qc.receipt)
		}
	}
	nq.loop.receipts.noteEnded(nq.lostReceipt)
	nq.awaited.end()
	nq.held.release(nq)
	nq.fifo = fifo{}
}
