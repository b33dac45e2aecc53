package engine

import (
	"time"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// receipts tells the master which replies the nodes need not keep for one event loop (protocol.Receipt). They travel on
// any shared link, because the link that they concern may be blocked or gone.
type receipts struct {
	loop    *loop
	due     []*receipt
	bytes   int  // size of the replies since the last request
	sending bool // a request is scheduled or unanswered

	sent   []*receipt // in the last request; the next master gets them again, because a failover may have lost them
	sentTo string     // run ID of that master
}

const (
	// receiptBytes is after how many bytes of replies the receipts do not wait for closeIdleEvery.
	receiptBytes = 1 << 20
	// maxDueReceipts bounds the links that end while the master takes no receipts. Nodes drop their replies by age.
	maxDueReceipts = 1 << 16
)

// receipt is what the proxy can promise about one link.
type receipt struct {
	protocol.Receipt
	isDue, used bool // it is in receipts.due; it has ever been
	shared      bool // a reload has offered the link to the next process, which may still ask about it
}

// newReceipt returns nil unless the node at qc keeps replies, and takes receipts.
func newReceipt(qc *queueConn) *receipt {
	if !qc.release050 || !qc.link.Numbered() || !qc.nodeQueue.leadsToMaster() {
		return nil
	}
	return &receipt{Receipt: protocol.Receipt{Link: qc.link.ID()}}
}

// servedOthers reports whether the link, whose queue is q, may have carried anything but receipts. r may be nil.
func (r *receipt) servedOthers(q *fifo) bool {
	return r != nil && (r.used || q.answered > r.Through || q.inFlight() > 0)
}

// noteAnswered records that a link's requests up to the given number have their replies. size is the bytes that have
// just arrived. r may be nil.
func (all *receipts) noteAnswered(r *receipt, number uint64, size int) {
	if r == nil || number <= r.Through {
		return
	}
	r.Through = number
	all.add(r)
	if all.bytes += size; all.bytes >= receiptBytes {
		all.sendSoon()
	}
}

// noteEnded records that a link has ended, and that none of its requests waits for an outcome. r may be nil.
func (all *receipts) noteEnded(r *receipt) {
	if r != nil && !r.shared && !all.loop.engine.reload.adopting.Load() { // the previous process takes its links back if the reload fails
		all.noteAnswered(r, protocol.WholeLink, receiptBytes/256) // the nodes limit the number of links too
	}
}

func (all *receipts) add(r *receipt) {
	if !r.isDue && len(all.due) < maxDueReceipts {
		r.isDue, r.used, all.due = true, true, append(all.due, r)
	}
}

// sendSoon sends the receipts that are due, once the current handler has left all queues in order.
func (all *receipts) sendSoon() {
	if len(all.due) > 0 && !all.sending {
		all.sending = true
		all.loop.io.Post(all.send)
	}
}

func (all *receipts) send() {
	nq := all.queue()
	if all.bytes, all.sending = 0, false; nq == nil {
		return
	}
	if all.sentTo != nq.conn.hello.RunID {
		all.repeat()
	}
	all.sent, all.sentTo, all.due = all.due, nq.conn.hello.RunID, nil
	list := make([]protocol.Receipt, len(all.sent))
	for i, r := range all.sent {
		list[i], r.isDue = r.Receipt, false
	}
	if own := nq.conn.receipt; own != nil { // otherwise this master takes no receipts
		all.sending = true
		nq.pushOwn(resp.AppendCommand(nil, protocol.ReceivedArgs(list)...), 1, func(reply []byte) {
			if nq.conn != nil && nq.conn.receipt == own { // this reply needs no receipt, or an idle proxy would never rest
				own.Through++
			}
			all.takeReply(reply)
		}, all.repeat)
	}
}

func (all *receipts) takeReply(reply []byte) {
	all.sending = false
	if v, _ := resp.Parse(reply); v.Kind == '+' { // LATER
		all.repeat()
	}
}

// repeat makes the receipts of the last request due again.
func (all *receipts) repeat() {
	for _, r := range all.sent {
		all.add(r)
	}
	all.sending = false
}

// queue returns a shared link to the master. Without one it returns nil, and connects for the next attempt.
func (all *receipts) queue() *nodeQueue {
	sh := all.loop.anyShard()
	if !sh.serves {
		return nil
	}
	for p := range sh.pools {
		if p.master.ready() && p.master.conn.native {
			return p.master
		}
	}
	sh.ownPool().master.dial()
	return nil
}

// sendLastReceipts waits briefly for the receipts of a proxy that is about to exit. Its replies would otherwise stay on
// the nodes as long as those of one that has crashed.
func (eng *Engine) sendLastReceipts() {
	const attempts = 100
	for i := 0; i < attempts && eng.sumLoops(func(l *loop) int { return l.receipts.finish() }) > 0; i++ {
		time.Sleep(drainInterval)
	}
}

// finish closes the idle links and sends what is due. It returns 1 while a request is unanswered.
func (all *receipts) finish() int {
	for p := range all.loop.pools {
		p.closeIdle(len(p.idle))
	}
	if all.sendSoon(); all.sending {
		return 1
	}
	return 0
}
