package engine

import (
	"time"

	"holdfast/proxy/internal/link"
)

const masterChanged = "the master has changed"

const (
	// switchGrace is how long the proxy waits for a replaced master to answer the requests in flight.
	// After a planned switchover, for example, its last replies are still on their way.
	switchGrace = 100 * time.Millisecond
	// plannedGrace is used instead of switchGrace when the change of master is known to be a planned
	// switchover. The old master is then alive, and an event loop with a thousand connections to it
	// may need this long to read their last replies.
	plannedGrace = 2 * time.Second
)

// followMaster connects to the new master after a change of the topology. A replaced master
// gets a grace period to answer what it was sent.
func (nq *nodeQueue) followMaster() {
	if nq.node != nil || nq.closed {
		return
	}
	qc := nq.conn
	if nq.addr() != nq.attempts.addr {
		nq.attempts.forget()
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
		nq.graceTimer = nq.loop.io.After(nq.shard.replyGrace(), nq.endGrace)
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
