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
	dials := &nq.loop.nodeAt(addr).dials
	dials.add(func() bool {
		wanted := ticket == nq.attempts.ticket && !nq.closed
		if wanted {
			nq.connect(addr, ticket, dials.done)
		}
		return wanted
	})
}

// connect dials the node at addr and starts the handshake. It calls ended() exactly once: when the
// attempt fails, when the handshake finishes, or when the handshake has run for the duration
// maxSlotHold.
func (nq *nodeQueue) connect(addr string, ticket int, ended func()) {
	cfg := nq.loop.engine.cfg
	opts := netio.DialOptions{Timeout: cfg.ConnectTimeout, Unacknowledged: cfg.TCPUserTimeout, TLS: nq.loop.engine.nodes.TLS}
	nq.loop.io.Dial(addr, opts, func(conn *netio.Conn, err error) netio.Session {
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
