package engine

import (
	"bytes"
	"time"

	"holdfast/proxy/internal/freshness"
)

// pauseWatch finds the shared connections that a plain master has stopped at a write. The pause may have been
// sent to the master directly or through another proxy, or be part of FAILOVER or SHUTDOWN.
//
//  1. If a connection has waited for the reply to a write for a whole period, the proxy sends PING on another one.
//  2. If the master answers that, and the write is still unanswered at the next check, writes count as paused
//     (writePause) for as long as it stays so.
//  3. The reads behind the write are sent again, on the connection for reads.
type pauseWatch struct {
	loop  *loop
	armed bool
	heads map[*queueConn]*waitingWrite // the connections whose oldest request was a write at the last check
}

// waitingWrite is a write at the head of a shared connection.
type waitingWrite struct {
	answered  uint64 // the queue's count of answered requests; it identifies the write
	probing   bool
	overtaken bool // the master has answered a later request on another connection
}

const (
	pauseCheck  = 50 * time.Millisecond
	pauseLinger = 250 // how long a pause that was found outlasts the last check, in ms
)

// arm schedules a check, unless one is due. It is called when requests are sent to a plain master.
func (w *pauseWatch) arm() {
	if !w.armed {
		w.armed = true
		w.loop.io.After(pauseCheck, w.check)
	}
}

func (w *pauseWatch) check() {
	before := w.heads
	w.armed, w.heads = false, map[*queueConn]*waitingWrite{}
	var waiting []*nodeQueue // collected first, because inspect adds pools
	for s := range w.loop.pools {
		for _, nq := range []*nodeQueue{s.master, s.dryRun} {
			if nq != nil && nq.conn != nil && nq.fifo.inFlight() > 0 && s.shard.hasPlainMaster() && s.set.key.tracker == nil && s.set.key.stripe != pausedReads {
				waiting = append(waiting, nq)
			}
		}
	}
	for _, nq := range waiting {
		w.arm()
		switch head, cmd := before[nq.conn], nq.fifo.peek().cmd; {
		case !nq.ready() || cmd == nil && nq.fifo.peek().kind != kindWrite || !isPaused(cmd) && cmd != execCommand:
		case !anyPaused(nq.fifo.firstFrame()): // a transaction that only reads; it cannot move, since its replies may have begun
		case head == nil || head.answered != nq.fifo.answered:
			w.heads[nq.conn] = &waitingWrite{answered: nq.fifo.answered}
		default:
			w.heads[nq.conn] = head
			head.inspect(nq)
		}
	}
}

// inspect takes the next step for a write that is still unanswered in nq.
func (h *waitingWrite) inspect(nq *nodeQueue) {
	eng, key := nq.loop.engine, nq.set.key
	key.stripe = pausedReads
	switch reads := nq.shard.poolFor(key); {
	case h.overtaken:
		freshness.Raise(&eng.masterOnly.writePause.until, eng.clock.coarse()+pauseLinger)
		if nq.dryRun {
			nq.moveUnpaused(reads.dryRunQueue())
		} else {
			nq.moveUnpaused(reads.master)
		}
	case !h.probing:
		h.probing = true
		reads.master.pushOwn(pingRequest, 1, func(reply []byte) {
			h.probing, h.overtaken = false, !bytes.HasPrefix(reply, []byte("-BUSY "))
		}, func() { h.probing = false })
	}
}

// moveUnpaused passes on the requests of the clients that wait for nothing in nq but reads and CLIENT UNPAUSE. Those
// that were sent will run a second time, and nobody gets these replies.
func (nq *nodeQueue) moveUnpaused(to *nodeQueue) {
	stays := map[*client]bool{nil: true}
	nq.fifo.each(func(e *entry, frame []byte, _ bool) {
		repeatable := e.kind == kindRead || e.kind == kindLocalReply || e.cmd == unpauseCommand
		stays[e.client] = stays[e.client] || !repeatable || e.large != nil || anyPaused(frame)
	})
	nq.fifo.each(func(e *entry, frame []byte, _ bool) {
		if stays[e.client] {
			return
		}
		e.noteMove(to)
		to.push(*e, frame)
		if e.extra != nil {
			x := *e.extra
			x.onReply, x.onFail, e.extra = nil, nil, &x
		}
	})
	for c, stay := range stays {
		if !stay {
			nq.fifo.forgetClient(c)
		}
	}
}
