package engine

import (
	"bytes"

	"holdfast/backend/resp"
	"holdfast/proxy/internal/link"
	"holdfast/proxy/internal/multi"
	"holdfast/proxy/internal/route"
)

// takeRefusal handles an error such as READONLY by setting the oldest request aside to be resent. It
// does nothing and returns false if the request is a script that may have modified data before the
// error.
func (qc *queueConn) takeRefusal(frame []byte) bool {
	if e := qc.nodeQueue.fifo.peek(); route.IsScript(e.cmd) && !qc.noteRefusedScript(e, frame) {
		return false
	}
	line, _ := cutLine(frame)
	if frame[0] == '*' {
		line = []byte("-READONLY in a transaction")
	}
	qc.beginResend("refuses: "+string(line[1:]), false)
	qc.resend.noteRefusal(frame)
	qc.refuseHead()
	return true
}

// beginResend stops sending on the connection, unless that has happened already. See newResend.
func (qc *queueConn) beginResend(why string, executesLater bool) {
	if nq := qc.nodeQueue; qc.resend == nil {
		qc.resend = newResend(qc.addr+" "+why, &nq.fifo, executesLater)
		nq.loop.stats.Refusals++
	}
}

// refuseHead consumes a reply to the oldest request, which the node has not served.
func (qc *queueConn) refuseHead() {
	if qc.nodeQueue.fifo.peek().refuse() {
		qc.resendHead()
	}
}

// resendHead sets the oldest request aside to be resent, or answers it if it cannot be. All its replies have arrived.
func (qc *queueConn) resendHead() {
	nq, r := qc.nodeQueue, qc.resend
	e, o := nq.fifo.peek(), r.outcome(&nq.fifo)
	if o == link.Resend {
		again, frame := qc.again(*e, nq.fifo.firstFrame(), e.kind == kindBlocking)
		r.replaceHead(&nq.fifo, again, frame)
	} else if reply := nq.loop.stats.outcomeReply(o, e, r.why); o == link.WatchBroken || r.has(e.client) {
		r.replaceHead(&nq.fifo, newLocalReply(e, reply), nil)
	} else {
		e.repliesLeft = 1
		qc.deliverReply(reply)
	}
}

// holdBackReply keeps a client's replies in order when one of its earlier requests has to be resent.
// If the given reply answers a read, it is dropped and the read is resent too. If it answers a write,
// it is queued behind the earlier request. Of a request with several replies, only the last reply is
// treated this way. The result is false if the client has no request to resend.
func (qc *queueConn) holdBackReply(frame []byte) bool {
	q := &qc.nodeQueue.fifo
	switch e := q.peek(); {
	case !qc.resend.has(e.client):
		return false
	case e.repliesLeft > 1:
		e.repliesLeft--
	case e.kind == kindRead:
		if e.extra != nil {
			e.repliesLeft = max(1, e.extra.replies)
		}
		qc.resendHead()
	default:
		if qc.native { // a Holdfast node reports its replication position; record it so that the client's later reads see this write
			e.client.reads.observe(qc.shard, qc.position)
		}
		if qc.term != 0 {
			qc.noteWrite(e)
		}
		qc.noteAnswered(e, q.firstFrame())
		if qc.resend.mayHaveStored(e, frame) {
			qc.resend.failOvertaken(e.client, &qc.nodeQueue.loop.stats)
		}
		qc.resend.replaceHead(q, newLocalReply(e, bytes.Clone(frame)), nil)
	}
	return true
}

// If replicas do not acknowledge writes in time, the data might be lost in a failover. A Holdfast
// master then sends an "Unconfirmed" notice in place of each reply. For a write, the outcome is
// unknown. A read is resent until a master answers it or hold-timeout expires. But a read fails if its
// client has since sent a write (laterWrites).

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
		if reply := resp.AppendError(nil, text); !qc.holdBackReply(reply) {
			qc.deliverReply(reply)
		}
		return
	}
	nq.loop.stats.Unconfirmed++
	qc.beginResend("did not get acknowledgements from its replicas in time", true)
	qc.refuseHead()
}

// isRefusal reports whether an error reply of a plain Redis says that this node does not serve
// the request now. The proxy then finds a node that does; the client must not see the error.
func isRefusal(frame []byte) bool {
	return bytes.HasPrefix(frame, []byte("-READONLY ")) || bytes.HasPrefix(frame, []byte(multi.AbortedBecause+"READONLY ")) ||
		bytes.HasPrefix(frame, []byte("-LOADING ")) || bytes.HasPrefix(frame, []byte("-MASTERDOWN ")) || bytes.HasPrefix(frame, []byte("-UNBLOCKED force unblock ")) ||
		bytes.HasPrefix(frame, []byte("-ERR WAIT cannot be used with replica ")) || bytes.HasPrefix(frame, []byte("-ERR WAITAOF cannot be used with replica "))
}
