package engine

import (
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/multi"
)

// A node's WATCH ends with its connection. In a group, the next master can continue it (package backend). The rules:
//
//  1. A multi.Guard collects the accepted WATCH requests and the master's latest mark. EXEC takes it along.
//  2. Writes and the proxy's own commands wait for a WATCH in flight, so that it can be resent, and so that the mark
//     before its reply belongs to the same transaction.
//  3. The next handshake presents the guard. Unless the master accepts it, EXEC is not sent and returns null.
//  4. The proxy reconnects at once, because the master keeps only the end of its stream.

// guard returns the resumable guard of the owner's open transaction, or of its unanswered EXEC, or nil. There is at most
// one, because the next WATCH is answered after that EXEC.
func (nq *nodeQueue) guard() *multi.Guard {
	c := nq.owner
	if c == nil {
		return nil
	}
	if c.dedicated == nq && c.tx.watched == multi.On && c.tx.guard.Resumable() {
		return c.tx.guard
	}
	for _, e := range nq.fifo.entries {
		if e.extra != nil && e.extra.exec.Guard.Resumable() {
			return e.extra.exec.Guard
		}
	}
	return nil
}

// takeWatchMark records the mark for the replies that follow.
func (qc *queueConn) takeWatchMark(f protocol.Frame) {
	if qc.watchMark.Position = f.Position; qc.watchMark.StreamID != string(f.Text) {
		qc.watchMark.StreamID = string(f.Text)
	}
	if c := qc.nodeQueue.owner; qc.open && c != nil && c.tx.guard.Resumable() {
		c.tx.guard.Mark = qc.watchMark
	} else if g := qc.nodeQueue.guard(); qc.open && g != nil && len(f.Text) == 0 { // its EXEC is queued; another mark may be the next WATCH's
		g.Mark = qc.watchMark
	}
}

// interruptWatch is called when nq has lost its connection. Without a guard, the owner's EXEC will return null.
func (nq *nodeQueue) interruptWatch() {
	if c := nq.owner; c != nil && !c.tx.guard.Resumable() {
		c.tx.watched.Lose()
	}
}

// rewatch adds the step of rule 3.
func (h *handshake) rewatch(qc *queueConn) {
	if g := qc.nodeQueue.guard(); g != nil && qc.hello.Can(protocol.CapRelease040) {
		h.add(func(_ *queueConn, v resp.Value) string {
			if v.Err() == nil {
				h.rewatched, g.Mark = g, qc.watchMark
			}
			return ""
		}, g.Args()...)
	}
}

// resolveWatch ends a handshake in which the master has accepted the given guard, which may be nil. The requests
// that were in flight have their outcomes.
func (nq *nodeQueue) resolveWatch(accepted *multi.Guard) {
	if nq.guard() == accepted {
		return
	}
	held := nq.fifo.takeAll()
	if accepted != nil { // the transaction is over, and its keys must not abort the next one
		nq.fifo.push(nq.unwatch())
	}
	if nq.owner != nil {
		nq.owner.tx.watched.Lose()
	}
	held.each(func(e *entry, frame []byte, _ bool) {
		if e.extra != nil && e.extra.exec.Watched {
			nq.fifo.push(newLocalReply(e, e.extra.reply), nil)
		} else {
			nq.fifo.push(*e, frame)
		}
	})
}
