package engine

import (
	"fmt"
	"sync/atomic"
	"time"

	"holdfast/backend/resp"
	"holdfast/proxy/internal/contact"
	"holdfast/proxy/internal/link"
)

// While no master accepts requests, the proxy keeps ("holds") them in its queues, by these rules:
//
//  1. A node queue that cannot send keeps its requests, in order, until it can.
//  2. A request that has waited for hold-timeout is answered -UNAVAILABLE, which means that it
//     was certainly not applied. A request that a master may have executed is never
//     answered so.
//  3. All held requests of the process together stay within hold-max-bytes and
//     hold-max-commands. A client whose next request does not fit is not read from until there
//     is room. Its hold-timeout runs anyway.
//  4. When a client leaves, or sends no more, its unsent requests are dropped.
//  5. In a cluster, one shard gets at most as much of those limits as is still free, so a shard that
//     stays down leaves room for the others.
//  6. The time for which a connection waits in a dialQueue does not count toward hold-timeout, as long as the
//     attempts ahead of it succeed. There is a master then, and a crowd may need long to reach it (maxExcuse).

// holdBudget counts and limits the requests that are waiting for a master, across all event loops.
type holdBudget struct {
	commands, bytes       atomic.Int64
	maxCommands, maxBytes int64
}

func (b *holdBudget) full() bool {
	return b.commands.Load() >= b.maxCommands || b.bytes.Load() >= b.maxBytes
}

// holdIsFull reports whether no more requests may wait for the shard. Each event loop in use has an equal part
// of a shard's share.
func (sh *shard) holdIsFull() bool {
	b := &sh.loop.engine.hold
	if sh.loop.cluster == nil {
		return b.full()
	}
	loops := int64(sh.loop.engine.LoopsInUse())
	return sh.held.commands*loops >= b.maxCommands-b.commands.Load() || sh.held.bytes*loops >= b.maxBytes-b.bytes.Load()
}

// heldUsage counts the requests and bytes in one queue that are waiting for a master. They are
// included in the process-wide total, holdBudget.
type heldUsage struct{ commands, bytes int64 }

func (h *heldUsage) set(sh *shard, commands, bytes int64) {
	sh.held.commands += commands - h.commands
	sh.held.bytes += bytes - h.bytes
	b := &sh.loop.engine.hold
	b.commands.Add(commands - h.commands)
	b.bytes.Add(bytes - h.bytes)
	h.commands, h.bytes = commands, bytes
}

func (h *heldUsage) release(nq *nodeQueue) {
	if h.commands != 0 || h.bytes != 0 {
		h.set(nq.shard, 0, 0)
	}
	nq.holdTimer.Stop()
	nq.holdTimer = nil
}

// beginHold counts e, a request of size bytes, as waiting for a master, and starts its hold-timeout. The request
// must count as pending at its client, and not be queued yet.
func (nq *nodeQueue) beginHold(e *entry, size int) {
	nq.held.set(nq.shard, nq.held.commands+1, nq.held.bytes+int64(size))
	e.heldSince, e.barrier = nq.loop.engine.clock.now(), e.barrier || nq.needsBarrier(e)
}

// hold runs while requests cannot be sent to the node. It keeps them queued, fails those that have
// waited for hold-timeout, and starts to reconnect.
func (nq *nodeQueue) hold() {
	nq.closeHalfClosed()
	nq.startHoldTimes()
	if v := nq.loop.cluster; v != nil {
		v.rehomeHeld(nq)
		v.rerouteHeld(nq)
	}
	limitSilence(nq)
	nq.excuseQueueing()
	nq.expire()
	if nq.fifo.len() == 0 { // nothing waits for an outcome, and the queue may never connect again
		nq.loop.receipts.noteEnded(nq.lostReceipt)
	}
	nq.held.set(nq.shard, int64(nq.fifo.len()), int64(nq.fifo.bytes()))
	if nq.fifo.len() > 0 || nq.mirror != nil || nq.broadcast.any() || nq.login.Doubted() && nq.set.sessions > 0 || nq.watchesUser() || nq.guard() != nil {
		nq.dial()
	}
	if first := nq.fifo.firstUnsent(); first != nil && nq.holdTimer == nil {
		left := nq.loop.engine.cfg.HoldTimeout - nq.loop.engine.clock.since(first.heldSince)
		nq.loop.arm(&nq.holdTimer, max(left, 0)+time.Millisecond, nq.settleSoon)
	}
}

// startHoldTimes starts the hold-timeout for each unsent request that has no start time yet. These
// requests were queued while the node was still available.
func (nq *nodeQueue) startHoldTimes() {
	first := nq.fifo.firstUnsent()
	if first == nil || first.heldSince != 0 {
		return
	}
	now := nq.loop.engine.clock.now()
	for _, e := range nq.fifo.unsentEntries {
		if e.heldSince == 0 {
			e.heldSince = now
		}
	}
}

// expire fails the requests that have waited for hold-timeout. They are at the front of the queue.
func (nq *nodeQueue) expire() {
	for {
		first := nq.fifo.firstUnsent()
		if first == nil || nq.loop.engine.clock.since(first.heldSince) < nq.loop.engine.cfg.HoldTimeout {
			return
		}
		switch {
		case nq.fifo.inFlight() > 0: // the master is unresponsive and has not been replaced
			nq.disconnect(link.Dropped, fmt.Sprintf("%s did not answer within %s", nq.conn.addr, nq.loop.engine.cfg.HoldTimeout))
		case nq.conn != nil && (first.endsWatch() || nq.owner != nil && first.kind == kindOwn): // the node would keep a state that the client has left
			nq.disconnect(link.Dropped, "the connection's state could not be updated in time")
		case first.kind != kindLocalReply:
			nq.answerExpired(*first)
			continue
		}
		nq.deliverLocalReplies()
	}
}

// answerExpired removes e, the oldest request in the queue, and answers it with an error because it
// has waited for hold-timeout.
func (nq *nodeQueue) answerExpired(e entry) {
	nq.fifo.pop()
	reply := nq.unavailableReply()
	if e.maybeExecuted() {
		reply = nq.loop.stats.outcomeReply(link.Unknown, &e, fmt.Sprintf("its connection was lost before it replied, and no master could be asked within %s: %s",
			nq.loop.engine.cfg.HoldTimeout, nq.whyNotReady()))
	} else {
		nq.loop.stats.Unavailable++
	}
	if e.client == nil {
		e.giveUpOwn()
	} else {
		e.answer(reply)
	}
}

// unavailableReply is the reply to a request that was certainly not applied.
func (nq *nodeQueue) unavailableReply() []byte {
	return resp.AppendError(nil, fmt.Sprintf("UNAVAILABLE no master took this request within %s: %s",
		nq.loop.engine.cfg.HoldTimeout, nq.whyNotReady()))
}

// replyUnavailable fails the client's current request, which has waited for room in nq. It returns true.
func (c *client) replyUnavailable(nq *nodeQueue) bool {
	c.loop.stats.Unavailable++
	return refuse(c, c.lastCommand, nq.unavailableReply())
}

// whyNotReady returns the reason why requests cannot be sent to the node, for error messages.
func (nq *nodeQueue) whyNotReady() string {
	t := nq.shard.topology
	switch {
	case t == nil && nq.loop.cluster != nil:
		return nq.loop.engine.source.NoLayoutError().Error()
	case t == nil:
		return "no sentinel has reported a master yet" + nq.loop.engine.source.ErrorSummary()
	case t.Reason != "":
		return t.Reason
	case !t.Serves():
		return fmt.Sprintf("group %s is in phase %s", t.Group, t.Phase)
	case nq.attempts.reason != "":
		return nq.attempts.reason + nq.loop.engine.source.NoFailoverReason()
	case nq.shard.cutOff.active:
		return contact.ErrCutOff.Error() + nq.loop.engine.source.NoFailoverReason()
	}
	return "the connection to " + nq.addr() + " is not ready"
}

// fitsHold reports whether a request can be queued in nq: either nq can send, or hold-max-bytes and hold-max-commands
// leave room for the request to wait. If not, the client is woken later to retry, and expired is true once the client
// has waited for hold-timeout.
func (c *client) fitsHold(nq *nodeQueue) (ok, expired bool) {
	if nq.ready() || !nq.shard.holdIsFull() {
		c.overflowSince = 0
		return true, false
	}
	if c.halfClosed {
		c.conn.Close()
		return false, false
	}
	if c.overflowSince == 0 {
		c.overflowSince = c.loop.engine.clock.now()
		c.loop.overflow = append(c.loop.overflow, c)
		c.loop.watchOverflow()
	}
	return false, c.loop.engine.clock.since(c.overflowSince) >= c.loop.engine.cfg.HoldTimeout
}

const overflowCheck = 50 * time.Millisecond

func (l *loop) watchOverflow() {
	if len(l.overflow) > 0 {
		l.arm(&l.overflowTimer, overflowCheck, l.retryOverflow)
	}
}

// retryOverflow wakes the clients whose next request was blocked by hold-max-bytes or
// hold-max-commands, so that they try again.
func (l *loop) retryOverflow() {
	waiting := l.overflow
	l.overflow = nil
	for _, c := range waiting {
		if c.closed || c.overflowSince == 0 {
			continue
		}
		if !c.stalled { // no request is waiting any more
			c.overflowSince = 0
			continue
		}
		l.overflow = append(l.overflow, c)
		l.wake(c)
	}
	l.watchOverflow()
}
