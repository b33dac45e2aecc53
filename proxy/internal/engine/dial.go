package engine

import (
	"time"

	"holdfast/backend/netio"
	"holdfast/proxy/internal/discovery"
)

// dial begins to connect, unless the node queue is connected, dialling or pausing.
func (nq *nodeQueue) dial() {
	if nq.conn != nil || nq.attempts.state != mayDial || nq.closed {
		return
	}
	if nq.arriving || nq.owner != nil && nq.owner.moving == offered { // a reload is handing this node queue from the old proxy process to the new; only one of them may reconnect
		return
	}
	addr := nq.addr()
	if addr == "" {
		nq.attempts.noteDown("no master is known yet")
		return // shard.setTopology triggers another attempt
	}
	ticket := nq.attempts.begin(addr)
	if !nq.dedicated {
		nq.connect(addr, ticket, func() {})
		return
	}
	nq.awaitTurn(addr, ticket)
}

// awaitTurn puts the attempt of a dedicated node queue into the node's dialQueue. Lost subscriptions go first, because
// publishers wait for them, and the master keeps their messages only for a while.
func (nq *nodeQueue) awaitTurn(addr string, ticket int) {
	dials, clock := &nq.loop.nodeAt(addr).dials, nq.loop.engine.clock
	nq.attempts.enterQueue(clock.now())
	dials.add(nq.restorer.Missing() && nq.hasSubscribers(), func() bool {
		if ticket != nq.attempts.ticket || nq.closed {
			return false
		}
		nq.excuseQueueing()
		nq.attempts.noteQueued(0)
		began := clock.now()
		nq.connect(addr, ticket, func() {
			if nq.conn != nil && nq.conn.open && ticket == nq.attempts.ticket {
				dials.noteOpened(clock.now(), clock.since(began))
			}
			dials.done()
		})
		return true
	})
}

// maxExcuse limits rule 6 of hold.go, because urgent attempts could keep overtaking the others.
const maxExcuse = 2 * time.Minute

// excuseQueueing applies rule 6 of hold.go.
func (nq *nodeQueue) excuseQueueing() {
	from := nq.attempts.queuedAt
	if from == 0 {
		return
	}
	to := min(nq.loop.nodeAt(nq.attempts.addr).dials.openedAt, nq.attempts.excusedUntil)
	if to <= from {
		return
	}
	nq.attempts.noteQueued(to)
	for _, e := range nq.fifo.unsentEntries {
		if held := int64(to - e.heldSince); e.heldSince != 0 && held > 0 {
			e.heldSince += min(uint64(held), to-from)
		}
	}
}

// connect dials the node at addr and starts the handshake. It calls ended() exactly once: when the
// attempt fails, when the handshake finishes, or when the handshake has run for the duration
// maxSlotHold.
func (nq *nodeQueue) connect(addr string, ticket int, ended func()) {
	nq.loop.nodeAt(addr).early.dial(nq.loop, addr, func(conn *netio.Conn, err error) netio.Session {
		current := nq.attempts.end(ticket) && !nq.closed
		if err != nil || !current {
			ended()
			if current {
				nq.login.Lose(false) // do not dial again merely to check whether the user still exists
				nq.restorer.DialFailed(err)
				nq.loop.engine.logUnreachable(addr, discovery.Failure{Why: err.Error(), Network: true})
				nq.connectLater(err.Error())
			}
			return nil
		}
		nq.awaited.noteDialled()
		qc := newQueueConn(nq, conn, addr)
		qc.slot, qc.freeSlot = nq.loop.io.After(maxSlotHold, ended), ended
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
	nq.attempts.noteDown(why)
	if nq.node != nil {
		nq.node.noteFailure(nq.loop)
		nq.moveToMaster()
		return
	}
	nq.shard.lookups.addQueued(nq)
	if v := nq.loop.cluster; v != nil {
		v.noteUnreachable(nq.shard)
	}
	nq.pauseDialling(nq.attempts.backoff())
	nq.settleSoon()
}

// pauseDialling lets the given time pass before the next attempt.
func (nq *nodeQueue) pauseDialling(d time.Duration) {
	ticket := nq.attempts.pause()
	nq.loop.io.After(d, func() {
		if nq.attempts.end(ticket) {
			nq.settleSoon()
		}
	})
}
