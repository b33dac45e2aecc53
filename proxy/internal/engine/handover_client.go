package engine

import (
	"syscall"
	"time"

	"holdfast/proxy/internal/reload"
)

// moveState is a client's progress in moving to the new process during a reload.
type moveState uint8

const (
	staying   moveState = iota // served normally; not yet ready to move
	stopped                    // further requests are suspended; the client moves after its last pending reply
	offered                    // the client's state is being sent to the new process, which may already have accepted it
	immovable                  // the client cannot move, and is closed when the handover ends
)

// offerClients suspends the input of some clients so that their pending requests finish, and offers
// the clients with nothing in flight to the new process. It returns the number of clients that the
// handover still has to wait for.
func (l *loop) offerClients(h *handover) (left int) {
	waiting := 0
	for c := range l.clients.Values {
		if c.moving == stopped && c.conn.Untaken() == 0 && !c.current.isBlocked() { // count the suspended clients, which maxStopped limits, except slow readers and those in a blocking command
			waiting++
		}
	}
	for c := range l.clients.Values {
		if c.moving < offered && (!c.canEverMove() || h.batch == nil && (c.redirection() != nil || c.shared.needsItsConnection())) { // a suspended client may have begun to close in the meantime
			c.markImmovable()
		}
		if c.moving == immovable {
			continue
		}
		if c.moving < offered && h.leavesToBatch(c) {
			if c.keep(); !h.canCarry(c) || c.conn.Untaken() > 0 { // this client moves later, in moveBatch; wait for its buffers to drain now, because that step waits only briefly
				left++
			}
			continue
		}
		left++
		if c.moving == staying && waiting < maxStopped && h.canStop(c) && !unknownToReleases(c) {
			waiting++
			c.stopToMove()
		}
		if c.moving == stopped && c.hasOnlyBlocked() {
			h.offerClient(c)
		}
	}
	return left
}

// mayBeInOtherProcess reports whether, because a reload is in progress, the client with the given id
// may be in the other proxy process. A request that refers to that id has to wait until both its
// sender and that client are in the new process.
func (l *loop) mayBeInOtherProcess(id int64) bool {
	r := &l.engine.reload
	if r.adopting.Load() {
		return id <= r.lastID && l.clients.Get(id) == nil
	}
	return r.clientsMove.Load() || r.handingOver.Load() && id > l.engine.nextID.Load()
}

func (h *handover) leavesToBatch(c *client) bool { return h.batch != nil && h.batch.needs(c) }

func (c *client) canEverMove() bool {
	return c.conn.CanMove() && !c.leaving && !c.halfClosed
}

// canStop reports whether the client can be suspended in order to move to the new process: it is not
// waiting for an internal query, and its buffers are small enough.
func (h *handover) canStop(c *client) bool {
	return !c.awaitsAnswer && c.completion == nil && c.query == nil && h.canCarry(c)
}

// canCarry reports whether the client's buffered input, output and transaction are small enough to
// send to the new process.
func (h *handover) canCarry(c *client) bool {
	size := c.conn.UnreadBytes() + c.conn.Unsent() + c.tx.bytes
	return size <= maxMoved || size <= maxMovedLate && time.Now().After(h.lateAt)
}

// canMove reports whether e is a blocking command whose reply the new process can receive in place of
// this one after a reload.
func (e *entry) canMove() bool {
	return e.kind == kindBlocking && e.cmd != nil && e.repliesLeft == 1 && e.extra.onReply == nil && e.extra.lostNumber == 0
}

// offerClient offers a client to the new process. It does nothing if the client's connections cannot
// be transferred yet.
func (h *handover) offerClient(c *client) {
	if !h.canCarry(c) { // the client's buffers have grown too large to transfer since it was suspended
		c.keep()
		return
	}
	settle := func(moved bool) {
		if moved {
			c.loop.io.Post(c.movedAway)
		} else {
			c.loop.io.Post(c.markImmovable)
		}
	}
	if state, fds := c.pack(); state != nil && h.out.Offer(&reload.Offer{ID: c.id, Parcels: []reload.Parcel{{Message: state, FDs: fds}}, Settle: settle}) {
		c.moving = offered
	}
}

// pack suspends I/O on the client's connections, and returns the client's state and duplicates of the
// file descriptors for the new process. The state is nil if a connection cannot be transferred yet.
func (c *client) pack() (s *reload.Client, fds []int) {
	if c.pending > 0 && c.dedicated != nil && c.current != c.dedicated { // it watches on one shard and is blocked on another
		c.tx.watched.Lose()
		c.dedicated.discard()
		c.dedicated = nil
	}
	nq := c.ownQueue()
	if nq != nil && !nq.freeze(c.pending) {
		return nil, nil
	}
	c.loop.fence.release(c)
	c.conn.Freeze()
	own, ok := c.conn.Share()
	if !ok {
		return nil, nil // some replies have not been written to the socket yet
	}
	if s = c.state(own); nq != nil {
		if s.NodeQueue, fds = nq.share(c.pending); s.NodeQueue == nil {
			syscall.Close(own.Fd)
			return nil, nil
		}
	}
	if c.monitors && c.router != nil {
		addClusterMonitor(s)
	}
	if t := c.queues.key.tracker; t != nil {
		t.addTo(s)
	}
	return s, append([]int{own.Fd}, fds...)
}

// freeze suspends I/O on the node queue's connection so that it can move to the new process. The parameter blocked is
// the number of blocking commands that may remain unanswered. freeze returns false if the node queue cannot move yet,
// because its connection is being replaced or other replies are outstanding.
func (nq *nodeQueue) freeze(blocked int) bool {
	qc := nq.conn
	if qc == nil { // without subscriptions there is nothing to wait for: the next process can continue a WATCH
		return nq.fifo.len() == 0 && (nq.isDown() || nq.mirror == nil && !nq.broadcast.any())
	}
	qc.nc.Unbundle()
	idle := !qc.nc.Bundled() && qc.takesRequests() && nq.graceTimer == nil && nq.lost == nil && !nq.restorer.Missing() &&
		nq.fifo.len() <= blocked && !qc.large.inPieces && qc.nc.Unsent() == 0
	if !idle || !nq.loop.engine.server.Relay(qc.nc) {
		qc.nc.Thaw()
		return false
	}
	qc.nc.Freeze()
	return true
}

// share suspends I/O on the node queue's connection, so that the new proxy process can take it over in a reload. It
// returns the node queue's state and, if it is connected, a duplicate of its file descriptor. The state is nil if the
// node queue cannot move yet.
func (nq *nodeQueue) share(blocked int) (s *reload.NodeQueue, fds []int) {
	if !nq.freeze(blocked) {
		return nil, nil
	}
	if s = nq.state(); nq.conn == nil {
		return s, nil
	}
	shared, ok := nq.conn.nc.Share()
	if !ok {
		return nil, nil
	}
	s.Connection = nq.conn.state(shared)
	return s, []int{shared.Fd}
}

// offerNoMore stops moving clients one by one to the new proxy process during a reload. This process
// resumes serving the clients that were to move that way but have not been offered to the new process
// in time.
func (l *loop) offerNoMore(h *handover) int {
	for c := range l.clients.Values {
		if c.moving != offered && !h.leavesToBatch(c) {
			c.markImmovable()
		}
	}
	return 0
}

// keepClients resumes serving all clients that the new proxy process has not taken over in a reload.
func (l *loop) keepClients() int {
	for c := range l.clients.Values {
		c.keep()
	}
	return 0
}

// stopToMove suspends the client, so that it can move after its last pending reply.
func (c *client) stopToMove() {
	c.moving = stopped
	c.suspend()
	c.wait.cancel() // the request is still in the input, so the new process begins it again
}

func (c *client) keep() {
	if c.moving == stopped || c.moving == offered {
		c.proceed()
		c.conn.Thaw()
		if nq := c.ownQueue(); nq != nil {
			if nq.dedicated && nq.conn != nil {
				nq.conn.nc.Thaw()
			}
			nq.settleSoon() // the node queue may have to reconnect
		}
	}
	c.moving = staying
}

func (c *client) markImmovable() {
	c.keep()
	c.moving = immovable
}

// movedAway closes this process's copies of a client's connections after the new process has accepted
// the client.
func (c *client) movedAway() {
	if !c.closed {
		c.discardDedicated()
		c.conn.Close()
	}
}
