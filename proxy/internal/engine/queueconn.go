package engine

import (
	"holdfast/backend/netio"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/contact"
	"holdfast/proxy/internal/freshness"
	"holdfast/proxy/internal/link"
	"holdfast/proxy/internal/scripts"
)

// queueConn is one connection of a node queue. Once the queue has abandoned the connection, any data that still arrives
// is ignored.
type queueConn struct {
	nodeQueue       *nodeQueue // the node queue that uses this connection; nil once the connection is abandoned
	shard           *shard
	nc              *netio.Conn
	addr            string
	parser          resp.Replies
	large           largeReply
	lent            *largeRequest // the last large request sent, whose buffer the connection may still be writing from; nil once answered
	handshake       handshake
	slot            *netio.Timer // runs freeSlot after maxSlotHold
	freeSlot        func()
	quiet           bool // nothing has arrived since the last call of leaveWhenQuiet
	stall           stallState
	gate            roleGate
	scripts         map[scripts.Digest]bool // the scripts whose text has been sent; true if with SCRIPT LOAD
	scriptsOf       uint64                  // the generation of the script table for which that holds; SCRIPT FLUSH outdates it
	msetexProbed    bool
	checksMsetex    bool   // the answer to the probe (cluster_slotguard.go)
	open            bool   // the handshake is over
	openedAt        uint64 // when the handshake ended, on the proxy's clock
	native          bool   // true for a Holdfast node, false for a plain Redis
	lacksNewerReads bool   // the node runs a release of Holdfast that has only the reads of Redis 7.2
	knowsRounds     bool   // the node has the commands for fresh reads
	knowsLease      bool   // the node follows the rules of the read lease
	release050      bool   // the node has protocol.CapRelease050
	timed           timedRequest
	slow            slowInFlight
	needsReplicas   bool // min-replicas-to-write was in effect at the handshake
	node            *node
	hello           protocol.HelloReply // the reply to HOLDFAST HELLO; zero for a plain Redis
	progress        *freshness.Progress // of the process at the other end, which need not be the one that addr leads to now; nil for a plain Redis
	position        protocol.Position   // the node's replication position as of its latest replies
	reached         protocol.Position   // the position of the last HOLDFAST REACH that was queued
	positionIsNew   bool                // no reply has arrived since the node last reported its replication position
	positionAsked   bool                // a HOLDFAST EPOCH query for the node's position is unanswered
	watchMark       protocol.WatchMark  // the latest that the node has reported

	link    link.Link
	receipt *receipt // nil if the node takes none
	notices pipelineNotices
	senders senderNotices
	resend  *resend // nil until the node refuses a request; from then on nothing more is sent

	proxySession string // the one that the link has named, if the node takes any

	received   uint64 // bytes of input that were consumed, also by earlier processes
	uncounted  bool   // received cannot be relied on, so the link joins no bundle
	smallReads int    // see joinAfter

	process  string // run ID of the master at the other end, if the shard has terms; empty if unknown
	term     uint32 // shard.term when requests were last sent
	recalled bool   // the proxy has asked the replaced master to end the blocked command
	clientID int64  // the CLIENT ID that the node gave this connection, if the connection is dedicated to one client
}

func newQueueConn(nq *nodeQueue, conn *netio.Conn, addr string) *queueConn {
	qc := &queueConn{nodeQueue: nq, shard: nq.shard, nc: conn, addr: addr, node: nq.loop.nodeAt(addr)}
	nq.conn = qc
	if nq.node != nil {
		nq.loop.replicaWatch.arm()
	}
	qc.handshake.begin(qc)
	return qc
}

// takesRequests reports whether requests may be sent on the connection.
func (qc *queueConn) takesRequests() bool { return qc.open && qc.resend == nil }

// endDial lets the next connection attempt in the dialQueue begin, unless that has happened.
func (qc *queueConn) endDial() {
	if qc.slot.Stop() {
		qc.freeSlot()
	}
}

// abandon closes the connection and detaches it from its node queue. The queue remains usable.
func (qc *queueConn) abandon() {
	qc.nodeQueue = nil
	qc.slow.update(qc)
	qc.nc.Close()
	qc.endDial()
}

// Drained implements netio.Draining. It is called when the connection can accept output again, and
// resumes sending.
func (qc *queueConn) Drained(*netio.Conn) {
	if qc.nodeQueue != nil {
		qc.nodeQueue.settleSoon()
	}
}

// Data implements netio.Session. It processes the node's replies and returns the number of bytes
// consumed.
func (qc *queueConn) Data(_ *netio.Conn, in []byte) int {
	qc.stall, qc.quiet = stallState{}, false
	qc.large.recipients = nil
	if qc.gate.applies(qc.node.role) {
		qc.uncounted = true
		return qc.gate.pass(qc, in)
	}
	n := qc.consume(in)
	qc.received += uint64(n)
	if nq := qc.nodeQueue; nq != nil && nq.dedicated && qc.release050 && n == len(in) && !qc.nc.Bundled() {
		nq.pool.bundles.noteRead(qc, n)
	}
	return n
}

// consume processes the complete replies in the input, and returns their size.
func (qc *queueConn) consume(in []byte) int {
	off := 0
	if qc.large.inPieces && qc.nodeQueue != nil {
		if off = qc.takePiece(in); qc.large.inPieces {
			return off
		}
	}
	for qc.nodeQueue != nil && !qc.open && off < len(in) {
		n, err := qc.parser.Next(in[off:])
		if err != nil {
			qc.fail(qc.addr + " sent an invalid reply during the handshake: " + err.Error())
		}
		if n == 0 || err != nil {
			break
		}
		if frame := in[off : off+n]; frame[0] != '>' || !qc.native || !qc.takePush(frame) {
			qc.handshake.reply(qc, frame)
			qc.positionIsNew = false
		}
		off += n
	}
	if qc.nodeQueue != nil && qc.open {
		off += qc.deliver(in[off:])
	}
	if len(in)-off > readSize && qc.nodeQueue != nil && qc.open {
		off += qc.takeLargeReply(in[off:])
	}
	if qc.nodeQueue == nil {
		return len(in)
	}
	if have := len(in) - off; have > 0 && !qc.large.inPieces {
		qc.nodeQueue.loop.memory.expect(qc.nc, max(have, qc.parser.Expected()))
	}
	return off
}

// deliver forwards replies to clients, then resumes the work that was waiting for them.
func (qc *queueConn) deliver(in []byte) int {
	timings := &qc.shard.loop.timings
	timings.beginReplies(qc)
	off, err := qc.deliverReplies(in)
	timings.link = nil
	if err != nil {
		qc.fail(qc.addr + " sent an invalid reply: " + err.Error())
	}
	nq := qc.nodeQueue
	if nq == nil {
		return len(in)
	}
	nq.loop.receipts.noteAnswered(qc.receipt, nq.fifo.answered, off)
	qc.timed.end(nq)
	qc.slow.update(qc)
	if nq.fifo.localReplies > 0 {
		nq.deliverLocalReplies()
	}
	if nq.fifo.hasUnsent() { // requests that were kept back for a larger batch may be sent now
		nq.settleSoon()
	}
	if qc.resend != nil && qc.nodeQueue != nil && nq.fifo.inFlight() == 0 {
		qc.fail(qc.resend.why) // the refused requests are resent on the next connection
	}
	if nq.graceTimer != nil && (qc.nodeQueue == nq.pool.master || nq.mirror == nil && nq.guard() != nil) && nq.fifo.inFlight() == 0 {
		nq.disconnect(link.Dropped, masterChanged) // the replaced master has answered everything
	}
	return off
}

// deliverReplies forwards the complete replies in the input to their clients, and returns the number
// of bytes consumed. It stops if the connection is abandoned.
func (qc *queueConn) deliverReplies(in []byte) (off int, err error) {
	if qc.shard.loop.cluster != nil {
		return qc.deliverInCluster(in)
	}
	r := replyRun{conn: qc, in: in}
	for off < len(in) && qc.nodeQueue != nil {
		var n int
		nq := qc.nodeQueue // read in each iteration: if the node reports a slow script, the connection moves to another node queue
		if n, err = qc.parser.Next(in[off:]); n == 0 || err != nil {
			break
		}
		frame := in[off : off+n]
		if frame[0] == '$' {
			qc.nc.AnticipateRun(n)
		}
		if nq.fifo.localReplies > 0 {
			r.end(off)
			nq.deliverLocalReplies()
		}
		if qc.nodeQueue != nil && !qc.mayBeSpecial(frame) && nq.fifo.headIsPlain() {
			e := nq.fifo.peek()
			if e.keys != freshness.NoKeys {
				qc.noteAnswered(e, nq.fifo.firstFrame())
			}
			if qc.term != 0 && e.kind == kindWrite {
				qc.noteWrite(e)
			}
			if n >= nq.loop.meter.Threshold {
				nq.loop.meter.noteReply(nq, n)
			}
			if e.large != nil {
				qc.recycle(e.large)
			}
			if nq.pool.rounds != nil {
				nq.loop.readCost.Note(e.cmd, n)
			}
			r.add(e.client, off)
			nq.fifo.pop()
		} else if r.end(off); qc.nodeQueue != nil { // check again: forwarding the earlier replies (r.end) may have made their client release this connection
			qc.deliverSpecial(frame)
		}
		qc.positionIsNew = frame[0] == '>' && qc.positionIsNew
		off += n
	}
	r.end(off)
	return off, err
}

// replyRun is a run of consecutive replies to one client, which are copied in one piece.
type replyRun struct {
	conn *queueConn
	in   []byte
	c    *client
	from int // start offset in the input
	n    int // number of replies in the run
}

// add appends the reply at offset off to the run of consecutive replies for c. If the current run is
// for another client, it is forwarded first.
func (r *replyRun) add(c *client, off int) {
	if c != r.c {
		r.end(off)
		r.c, r.from = c, off
	}
	r.n++
}

// end forwards the collected replies, which end at offset off of the input, to their client.
func (r *replyRun) end(off int) {
	if r.n > 0 {
		r.c.receive(r.conn, r.in[r.from:off], r.n)
		r.c, r.n = nil, 0
	}
}

// mayBeSpecial reports whether a frame may be anything but a plain reply to the request at the
// head of the queue.
func (qc *queueConn) mayBeSpecial(frame []byte) bool {
	switch frame[0] {
	case '>':
		return true
	case '-':
		if !qc.native && (isRefusal(frame) || isMoved(frame)) || isOutOfMemory(frame) {
			return true
		}
	}
	return qc.resend != nil || qc.nodeQueue.mirror != nil || qc.nodeQueue.broadcast != nil
}

// deliverSpecial handles the frames that cannot simply be forwarded: push frames, pub/sub messages,
// errors that mean the node is not serving, and replies that the proxy has to inspect. In a case without
// a body, the last method of the condition has handled the frame.
func (qc *queueConn) deliverSpecial(frame []byte) {
	nq := qc.nodeQueue
	if isOutOfMemory(frame) {
		nq.loop.engine.doubtMaster()
	}
	if isMoved(frame) && nq.loop.cluster == nil {
		nq.loop.engine.logStrayRedirect(qc.addr)
	}
	switch {
	case frame[0] == '>' && qc.native && qc.takePush(frame):
	case nq.mirror != nil && nq.takeMessage(frame):
	case nq.broadcast != nil && nq.broadcast.takeMessage(frame):
	case frame[0] == '>' && nq.set.key.tracker != nil:
		nq.set.key.tracker.takePush(nq, frame)
	case frame[0] == '>' && nq.broadcast == nil:
		if nq.owner != nil {
			nq.owner.writeMessage(frame)
		}
	case nq.endsDraining():
	case nq.fifo.inFlight() == 0:
		qc.fail(qc.addr + " sent a reply without a request")
	case isDoubtfulTimeout(nq, frame):
		cause := link.Dropped
		if nq.fifo.inFlight() == 1 { // a command that has timed out has had no effect
			cause = link.NotExecuted
		}
		nq.disconnect(cause, contact.ErrCutOff.Error())
	case nq.fifo.peek().routed:
		qc.deliverRouted(frame)
	case frame[0] == '-' && nq.dedicated && nq.loop.cluster != nil && qc.takeDetour(frame):
	case qc.resend != nil && nq.fifo.peek().extra != nil && nq.fifo.peek().extra.refused:
		qc.refuseHead()
	case frame[0] == '-' && (!qc.native || qc.recalled) && (isRefusal(frame) || qc.isRecall(frame)) && qc.takeRefusal(frame):
	case frame[0] == '*' && !qc.native && qc.refusesScriptInExec(frame) && qc.takeRefusal(frame):
	case qc.holdBackReply(frame):
	default:
		qc.deliverReply(frame)
	}
}

// deliverReply gives one reply to the request at the head of the queue.
func (qc *queueConn) deliverReply(frame []byte) {
	nq := qc.nodeQueue
	e := nq.fifo.peek()
	e.repliesLeft--
	done := e.repliesLeft <= 0 || frame[0] == '-' && !(e.extra != nil && e.extra.lastOnly)
	c, x := e.client, e.extra
	pass := !e.noReply && c != nil
	if x != nil {
		switch {
		case x.passedOn > 0:
			x.passedOn--
			pass = false
		case x.lastOnly && !done, pass && e.kind == kindBlocking && c.leaving && c.pending == 1 && c.unblocker.isUnblocked(frame):
			pass = false
		}
	}
	woken := e.kind == kindBlocking && e.keys != freshness.NoKeys && !qc.positionIsNew
	stuck := false
	if e.cmd == execCommand && x != nil && x.lastOnly {
		frame, stuck = x.exec.Reply(frame, e.repliesLeft, x.commands())
	}
	ends := done && e.failsWith(frame) && e.isPrerequisite()
	if done {
		if size := max(len(frame), qc.large.size); size >= nq.loop.meter.Threshold {
			nq.loop.meter.noteReply(nq, size)
		}
		if qc.shard.term != 0 {
			qc.noteWrite(e)
		}
		if nq.mirror != nil && !nq.restorer.Missing() {
			nq.mirror.tracking.noteCaching(e.cmd, frame)
		}
		qc.noteAnswered(e, nq.fifo.firstFrame())
		if e.large != nil {
			qc.recycle(e.large)
		}
		nq.fifo.pop()
	} else if x != nil && x.onMarkReply != nil {
		x.onMarkReply(frame)
	}
	if x != nil && x.onReply != nil && (done || !x.lastOnly) {
		if replacement, replace := x.onReply(frame); replace {
			frame = replacement
		}
	}
	if pass && len(frame) > 0 && !(woken && nq.loop.fence.interceptWoken(c, frame)) {
		c.write(frame)
	}
	if ends {
		dropDependents(c)
	}
	if done && c != nil && x != nil && x.showsNoData {
		c.countAnswered(1)
	} else if done && c != nil {
		c.share.NoteReplies(1, max(len(frame), qc.large.size))
		c.receive(qc, nil, 1)
	}
	if pass && c.loop.engine.settings.Current().LimitsOutput {
		c.checkOutputLimit()
	}
	if stuck && qc.nodeQueue != nil {
		qc.fail("a transaction is open on the connection to " + qc.addr)
	}
}
