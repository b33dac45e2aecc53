package engine

import (
	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/link"
)

// A plain Redis refuses individual requests, with errors such as READONLY or LOADING, and may still
// execute later requests on the same connection. So after a refusal the proxy sends nothing more on
// that connection, and handles each request in flight according to its own reply:
//
//  1. A refused request was not executed, and is resent.
//  2. If a client has a request that is to be resent, the replies to its later requests must not
//     overtake the reply to that request. So a later read is resent too, and the reply to a later write
//     waits.
//  3. All other clients get their replies.
//
// What a node sends besides replies cannot be put back in order. So subscriptions (endsWithSubscribe) and
// messages (pubsub_publish.go) do not take effect behind a request that the node may refuse.

// isScript reports whether a command runs a script or function. A script can return an error such as
// READONLY after it has modified data.
func isScript(c *command.Command) bool {
	return c != nil && (c.Name == "eval" || c.Name == "evalsha" || c.Name == "fcall")
}

// takeRefusal handles an error such as READONLY by setting the oldest request aside to be resent. It
// does nothing and returns false if the request is a script that may have modified data before the
// error.
func (qc *queueConn) takeRefusal(frame []byte) bool {
	nq := qc.nodeQueue
	e := nq.fifo.peek()
	if isScript(e.cmd) && !qc.noteRefusedScript(e, frame) {
		return false
	}
	if qc.toResend == nil {
		line, _ := cutLine(frame)
		qc.toResend = &fifo{}
		if frame[0] == '*' {
			line = []byte("-READONLY in a transaction")
		}
		qc.refusal = qc.addr + " refuses: " + string(line[1:])
		nq.loop.stats.Refusals++
	}
	if e.extra != nil && e.extra.lastOnly {
		e.extra.refused = true
		qc.takeRefusedBlock()
		return true
	}
	qc.resendHead(*e)
	return true
}

// takeRefusedBlock consumes one reply to a transaction in which the node has refused a command. The
// last reply, the one to EXEC, means that nothing was executed, so the whole transaction can then be
// resent.
func (qc *queueConn) takeRefusedBlock() {
	e := qc.nodeQueue.fifo.peek()
	if e.repliesLeft--; e.repliesLeft > 0 {
		return
	}
	e.repliesLeft, e.extra.refused = e.extra.replies, false
	if e.extra.watched { // the next connection would run the transaction without its WATCH
		qc.toResend.push(newLocalReply(e, e.extra.reply), nil)
		qc.nodeQueue.fifo.pop()
	} else if !qc.answerIfOverwritten() {
		qc.resendHead(*e)
	}
}

// resendHead moves e, the oldest request in the queue, to qc.toResend, to be sent again on the next connection.
func (qc *queueConn) resendHead(e entry) {
	nq := qc.nodeQueue
	frame := nq.fifo.firstFrame()
	now := nq.loop.engine.clock.now()
	if e.heldSince == 0 {
		e.heldSince = now
	}
	if e.kind == kindBlocking {
		frame = qc.reissue(nq.loop, &e, frame)
	}
	qc.toResend.push(e, frame)
	nq.fifo.pop()
}

// holdBackReply keeps a client's replies in order when one of its earlier requests has to be resent.
// If the given reply answers a read, it is dropped and the read is resent too. If it answers a write,
// it is queued behind the earlier request. Of a request with several replies, only the last reply is
// treated this way. The result is false if the client has no request to resend.
func (qc *queueConn) holdBackReply(frame []byte) bool {
	nq := qc.nodeQueue
	e := *nq.fifo.peek()
	if e.client == nil || !qc.toResend.hasClient(e.client) {
		return false
	}
	if e.repliesLeft > 1 {
		nq.fifo.peek().repliesLeft--
		return true
	}
	if e.kind == kindRead {
		if qc.answerIfOverwritten() {
			return true
		}
		if e.extra != nil {
			e.repliesLeft = max(1, e.extra.replies)
		}
		qc.resendHead(e)
	} else {
		if qc.native { // a Holdfast node reports its replication position; record it so that the client's later reads see this write
			e.client.reads.observe(qc.shard, qc.position)
		}
		if qc.term != 0 {
			qc.noteWrite(&e)
		}
		qc.noteAnswered(&e, nq.fifo.firstFrame())
		qc.toResend.push(newLocalReply(&e, append([]byte(nil), frame...)), nil)
		nq.fifo.pop()
	}
	return true
}

// finishResend closes a connection on which a request was refused, once all outstanding replies have
// arrived. The refused requests are resent after reconnecting.
func (qc *queueConn) finishResend() {
	nq := qc.nodeQueue
	if nq.fifo.inFlight() == 0 {
		nq.disconnect(link.Dropped, qc.refusal)
		nq.connectLater(qc.refusal)
	}
}

// If replicas do not acknowledge writes in time, the data might be lost in a failover. A Holdfast
// master then sends an "Unconfirmed" notice in place of each reply. For a write, the outcome is
// unknown. A read is resent until a master answers it or hold-timeout expires. But a read fails if its
// client has since written to the same keys, because the resent read would see that later write.

// unconfirmed handles the master's notice that it withholds the reply to the oldest request, because
// replicas have not acknowledged the data in time. text is the error message for the client.
func (qc *queueConn) unconfirmed(text string) {
	nq := qc.nodeQueue
	if nq.fifo.inFlight() == 0 {
		qc.fail(qc.addr + " sent a reply without a request")
		return
	}
	e := nq.fifo.peek()
	if e.client == nil || e.kind != kindRead {
		if e.repliesLeft <= 1 { // count a transaction only once
			nq.loop.stats.NoAcks++
			nq.flushCache() // make a CLIENT TRACKING client flush its cache, because the node dropped invalidation messages along with the reply
		}
		if reply := resp.AppendError(nil, text); qc.toResend == nil || !qc.holdBackReply(reply) {
			qc.deliverReply(reply)
		}
		return
	}
	nq.loop.stats.Unconfirmed++
	if qc.toResend == nil {
		qc.toResend = &fifo{}
		qc.refusal = qc.addr + " did not get acknowledgements from its replicas in time"
		qc.laterWrites, qc.laterWritesFrom = laterWritesIn(&nq.fifo, ifSent), nq.fifo.popped()
		nq.loop.stats.Refusals++
	}
	switch {
	case e.extra != nil && e.extra.lastOnly: // a transaction, of which more replies may come
		e.extra.refused = true
		qc.takeRefusedBlock()
	case !qc.answerIfOverwritten():
		qc.resendHead(*e)
	}
}

// answerIfOverwritten fails the read at the head of the queue if its client has sent a later write to
// the same keys, because a resent read would see that write. It reports whether it did so. All of the
// node's replies to the read must have arrived.
func (qc *queueConn) answerIfOverwritten() bool {
	nq := qc.nodeQueue
	e := nq.fifo.peek()
	place := int(nq.fifo.popped()-qc.laterWritesFrom) + 1
	if !qc.laterWrites.cover(e, nq.fifo.firstFrame(), place) {
		return false
	}
	nq.loop.stats.countOutcome(overwritten)
	reply := outcomeReply(overwritten, e, qc.refusal)
	if qc.toResend.hasClient(e.client) {
		qc.toResend.push(newLocalReply(e, reply), nil)
		nq.fifo.pop()
	} else {
		e.repliesLeft = 1
		qc.deliverReply(reply)
	}
	return true
}
