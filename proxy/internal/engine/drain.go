package engine

import (
	"bytes"
	"math"
	"time"

	"holdfast/backend/netio"
)

// drainInterval is how often the proxy checks, during shutdown, whether all clients have disconnected.
const drainInterval = 5 * time.Millisecond

// Drain waits up to drain-timeout for pending requests. It stops accepting and reading, unblocks blocked
// clients, and closes each client after its last reply.
func (eng *Engine) Drain() {
	if err := eng.server.Listen(nil); err != nil { // the server has already stopped
		return
	}
	if eng.quiescing.Load() { // the address has moved
		eng.CloseFloating()
	}
	defer eng.sendLastReceipts()
	enough := time.NewTimer(eng.cfg.DrainTimeout)
	defer enough.Stop()
	for eng.clients.Load() > 0 {
		// Do this in every iteration, because a new client may have been accepted since the last one.
		eng.eachLoop((*loop).closeAnswered)
		select {
		case <-enough.C:
			eng.log.Warn("drain-timeout expired with replies still pending: closing the remaining clients to finish the shutdown", "clients", eng.clients.Load())
			return
		case <-eng.server.Done():
			return
		case <-time.After(drainInterval):
		}
	}
}

// closeAnswered closes every client after its last reply.
func (l *loop) closeAnswered() {
	for c := range l.clients.Values {
		drain(c)
	}
}

// drain stops reading from c, and withdraws its blocked request. It must be repeated until c is drained.
func drain(c *client) {
	liftShare(c, math.MaxInt)
	if awaitsRound := c.stalled && c.reads.round.waitsFor == c.input.to; !c.leaving && !awaitsRound {
		c.closeWhenAnswered()
	}
	if !c.closed {
		c.unblocker.unblock(c.current)
	}
}

// unblocker ends the blocking command of a client during shutdown.
type unblocker struct {
	askedAt uint64 // when CLIENT UNBLOCK was last sent, in ms since the proxy started; 0 if never
}

// unblockAgain is how long a node has to answer before it is asked again to unblock a client.
const unblockAgain = 100 * time.Millisecond

// unblock sends CLIENT UNBLOCK for the blocking command in nq, if there is one. Closing the connection instead could
// lose an element that the node is popping at that moment. The request is repeated until the command returns, because
// the node may not have received the command yet.
func (b *unblocker) unblock(nq *nodeQueue) {
	if nq == nil || !nq.dedicated || !nq.ready() || nq.conn.clientID == 0 || nq.fifo.inFlight() == 0 || nq.fifo.peek().kind != kindBlocking {
		return
	}
	if clock := nq.loop.engine.clock; b.askedAt == 0 || clock.since(b.askedAt) >= unblockAgain {
		b.askedAt = clock.now()
		nq.askToUnblock()
	}
}

// isUnblocked reports whether frame is the error caused by the CLIENT UNBLOCK that the proxy sends
// during shutdown. The client is closed without seeing the error, as if the server had shut down.
func (b *unblocker) isUnblocked(frame []byte) bool {
	return b.askedAt != 0 && bytes.HasPrefix(frame, []byte("-UNBLOCKED client unblocked "))
}

// A client that shuts down its sending side may have disconnected, or may be waiting for replies, as
// `printf … | nc -N` does. The proxy cannot tell which, so it closes the client:
//
//  1. after the last reply, even with subscriptions or an open transaction;
//  2. immediately if a command blocks or is about to, as Redis does, because an element popped later
//     would be lost;
//  3. as soon as its requests would have to wait for a master. The application has probably timed out
//     and will retry elsewhere, so the unsent requests are dropped.

// Ended is called by netio when the client has shut down its sending side. It reports whether the
// connection should stay open for the outstanding replies.
func (c *client) Ended(*netio.Conn) (stay bool) {
	if c.hasAllReplies() || c.awaitsMoreThanReplies() {
		return false
	}
	c.halfClosed = true
	c.loop.halfClosed.Add(c)
	if c.current != nil {
		c.current.settleSoon() // newMaster.admit closes a client that it holds back
	}
	return true
}

// hasAllReplies reports whether everything that the client has sent is answered.
func (c *client) hasAllReplies() bool {
	return c.pending == 0 && !c.stalled && !c.awaitsAnswer && c.completion == nil
}

// awaitsMoreThanReplies reports whether the client's requests are waiting for a master to become
// available, or include a blocking command.
func (c *client) awaitsMoreThanReplies() bool {
	nq := c.current
	unqueued := c.overflowSince != 0 || c.roomWait.since != 0
	return unqueued || c.router.awaitsMaster() || nq != nil && (nq.isDown() || nq.dedicated && nq.fifo.hasBlocking())
}

// isDown reports whether the node queue has lost its connection or its master, or cannot get one. A new node queue,
// which has not tried yet, is not down.
func (nq *nodeQueue) isDown() bool {
	return !nq.ready() && (nq.attempts.reason != "" || !nq.shard.serves)
}

// closeHalfClosed closes the clients that have shut down their sending side and have requests in nq, if nq is down and
// the requests would have to wait for a new connection.
func (nq *nodeQueue) closeHalfClosed() {
	if nq.loop.halfClosed.Len() == 0 || !nq.isDown() {
		return
	}
	for c := range nq.loop.halfClosed.All {
		if c.current == nq || c.router.awaitsMaster() {
			c.conn.Close()
		}
	}
}
