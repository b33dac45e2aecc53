package engine

import (
	"bytes"
	"errors"
	"math"

	"holdfast/backend/netio"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/freshness"
)

// upstreamConn is one connection to a node. It belongs to an upstream, the request queue for that
// node. Once the upstream has abandoned the connection, any data that still arrives is ignored.
type upstreamConn struct {
	upstream        *upstream // the request queue that uses this connection; nil once the connection is abandoned
	shard           *shard
	nc              *netio.Conn
	addr            string
	parser          resp.Replies
	large           largeReply
	lent            *largeRequest // the last large request sent, whose buffer the connection may still be writing from; nil once answered
	handshake       handshake
	dialSlot        dialSlot
	messages        messageStream
	stall           stallState
	gate            roleGate
	scripts         sentScripts
	checksMsetex    finding
	open            bool   // the handshake is over
	openedAt        uint32 // when the handshake ended, on the proxy's clock
	peerMayHaveDied bool   // the connection error is consistent with a crash of the node
	native          bool   // true for a Holdfast node, false for a plain Redis
	lacksNewerReads bool   // the node runs a release of Holdfast that has only the reads of Redis 7.2
	knowsRounds     bool   // the node has the commands for fresh reads
	node            *node
	hello           protocol.HelloReply // the reply to HOLDFAST HELLO; zero for a plain Redis
	progress        *freshness.Progress // of the process at the other end, which need not be the one that addr leads to now; nil for a plain Redis
	position        protocol.Position   // the node's replication position as of its latest replies
	reached         protocol.Position   // the position of the last HOLDFAST REACH that was queued
	positionIsNew   bool                // no reply has arrived since the node last reported its replication position
	// toResend collects the requests to send again on the next connection (refusal.go). It is normally
	// nil. It is created when a plain Redis refuses a request, or when a Holdfast node withholds a
	// read's reply because replica acknowledgements are missing. From then on nothing more is sent on
	// this connection. Each reply that still arrives determines whether its request is resent.
	toResend *queue
	// laterWrites holds the writes that were in flight when the proxy began to collect requests in
	// toResend for a Holdfast node. laterWritesFrom is the index of the oldest queued request at that
	// time. The proxy uses both to avoid resending a read whose client has since written to the same
	// keys.
	laterWrites     laterWrites
	laterWritesFrom uint
	refusal         string // why the requests in toResend were not served, for error messages
	positionAsked   bool   // a HOLDFAST EPOCH query for the node's position is unanswered

	// The following fields are used if the node assigns sequence numbers to the requests, so that
	// their outcomes can be recovered after a lost connection (lostconn.go).
	numbersRequests bool                   // the node assigns sequence numbers to the requests on this connection
	id              string                 // random ID by which the node knows this connection; sent with HOLDFAST LINK
	window          int                    // maximum number of unanswered requests; the node keeps this many replies in case the connection is lost
	unchangedAt     protocol.Position      // a replication position at which none of the unanswered requests had taken effect
	outcomes        *protocol.LinkOutcomes // the node's report of what happened to the requests sent on the previous connection; may be nil
	longRequest     uint64                 // sequence number of the request that the node has been executing for a long time; 0 if there is none
	notices         pipelineNotices

	process  string // run ID of the master at the other end, if the shard has terms; empty if unknown
	term     uint32 // shard.term when requests were last sent
	recalled bool   // the proxy has asked the replaced master to end the blocked command
	clientID int64  // the CLIENT ID that the node gave this connection, if the connection is dedicated to one client
}

func newUpstreamConn(u *upstream, conn *netio.Conn, addr string) *upstreamConn {
	uc := &upstreamConn{upstream: u, shard: u.shard, nc: conn, addr: addr, node: u.loop.nodeAt(addr)}
	u.conn = uc
	if u.node != nil {
		u.loop.replicaWatch.arm()
	}
	uc.handshake.begin(uc)
	return uc
}

// takesRequests reports whether requests may be sent on the connection.
func (uc *upstreamConn) takesRequests() bool { return uc.open && uc.toResend == nil }

// room returns how many more requests may be sent before further replies arrive. A node that numbers
// the requests stores only uc.window replies for recovery after a lost connection.
func (uc *upstreamConn) room() int {
	if !uc.numbersRequests {
		return math.MaxInt
	}
	return max(uc.window-uc.upstream.queue.inFlight(), 0)
}

// abandon closes the connection and detaches it from its request queue (the upstream). The queue
// remains usable.
func (uc *upstreamConn) abandon() {
	uc.upstream = nil
	uc.nc.Close()
	uc.dialSlot.release()
}

// Closed implements netio.Session: the node, or an error, has ended the connection.
func (uc *upstreamConn) Closed(_ *netio.Conn, err error) {
	if uc.upstream == nil {
		return
	}
	why := uc.addr + " closed the connection"
	if err != nil {
		why = "the connection to " + uc.addr + " was lost: " + err.Error()
	}
	if uc.open {
		uc.upstream.deletionsAtCut = uc.handshake.deletions
	} else if !uc.handshake.answered { // a relay accepts connections while the node behind it is down
		uc.upstream.loop.engine.logUnreachable(uc.addr, errors.New(why))
	}
	uc.peerMayHaveDied = mayHaveDied(err)
	uc.node.hasClosed = uc.node.hasClosed || uc.open
	if u := uc.upstream; uc.open && !u.subscriptionsLost {
		u.cutByMaster = u.shard.isMaster(uc)
	}
	uc.fail(why)
}

// Drained implements netio.Draining. It is called when the connection can accept output again, and
// resumes sending.
func (uc *upstreamConn) Drained(*netio.Conn) {
	if uc.upstream != nil {
		uc.upstream.settleSoon()
	}
}

// fail drops the connection and schedules a reconnect.
func (uc *upstreamConn) fail(why string) {
	u := uc.upstream
	u.disconnect(why, false)
	u.connectLater(why)
}

// Data implements netio.Session. It processes the node's replies and returns the number of bytes
// consumed.
func (uc *upstreamConn) Data(_ *netio.Conn, in []byte) int {
	uc.stall, uc.messages.quiet = stallState{}, false
	uc.large.recipients = nil
	if uc.gate.applies(uc.node.role) {
		return uc.gate.pass(uc, in)
	}
	return uc.consume(in)
}

// consume processes the complete replies in the input, and returns their size.
func (uc *upstreamConn) consume(in []byte) int {
	off := 0
	if uc.large.discarding && uc.upstream != nil {
		if off = uc.discardReply(in); uc.large.discarding {
			return off
		}
	}
	for uc.upstream != nil && !uc.open && off < len(in) {
		n, err := uc.parser.Next(in[off:])
		if err != nil {
			uc.fail(uc.addr + " sent an invalid reply during the handshake: " + err.Error())
		}
		if n == 0 || err != nil {
			break
		}
		if frame := in[off : off+n]; frame[0] != '>' || !uc.native || !uc.takePush(frame) {
			uc.handshake.reply(uc, frame)
			uc.positionIsNew = false
		}
		off += n
	}
	if uc.upstream != nil && uc.open {
		off += uc.deliver(in[off:])
	}
	if len(in)-off > readSize && uc.upstream != nil && uc.open {
		off += uc.limitLargeReply(in[off:])
	}
	if uc.upstream == nil {
		return len(in)
	}
	if have := len(in) - off; have > 0 && !uc.large.discarding {
		uc.upstream.loop.memory.expect(uc.nc, max(have, uc.parser.Expected()))
	}
	return off
}

// deliver forwards replies to clients, then resumes the work that was waiting for them.
func (uc *upstreamConn) deliver(in []byte) int {
	off, err := uc.deliverReplies(in)
	if err != nil {
		uc.fail(uc.addr + " sent an invalid reply: " + err.Error())
	}
	u := uc.upstream
	if u == nil {
		return len(in)
	}
	if u.queue.localReplies > 0 {
		u.deliverLocalReplies()
	}
	if u.queue.hasUnsent() { // requests that were kept back for a larger batch may be sent now
		u.settleSoon()
	}
	if uc.toResend != nil && uc.upstream != nil {
		uc.finishResend()
	}
	if u.graceTimer != nil && uc.upstream == u.pool.master && u.queue.inFlight() == 0 {
		u.disconnect(masterChanged, false) // the replaced master has answered everything
	}
	return off
}

// deliverReplies forwards the complete replies in the input to their clients, and returns the number
// of bytes consumed. It stops if the connection is abandoned.
func (uc *upstreamConn) deliverReplies(in []byte) (off int, err error) {
	if uc.shard.loop.cluster != nil {
		return uc.deliverInCluster(in)
	}
	r := replyRun{link: uc, in: in}
	for off < len(in) && uc.upstream != nil {
		var n int
		u := uc.upstream // read in each iteration: if the node reports a slow script, the connection moves to another request queue
		if n, err = uc.parser.Next(in[off:]); n == 0 || err != nil {
			break
		}
		frame := in[off : off+n]
		if u.queue.localReplies > 0 {
			r.end(off)
			u.deliverLocalReplies()
		}
		if uc.upstream != nil && !uc.mayBeSpecial(frame) && u.queue.headIsPlain() {
			e := u.queue.peek()
			if e.keys != freshness.NoKeys {
				uc.noteAnswered(e, u.queue.firstFrame())
			}
			if uc.term != 0 && e.kind == kindWrite {
				uc.noteWrite(e)
			}
			if e.large != nil {
				uc.recycle(e.large)
			}
			if u.pool.rounds != nil {
				u.loop.readCost.Note(e.cmd, n)
			}
			r.add(e.client, off)
			u.queue.pop()
		} else if r.end(off); uc.upstream != nil { // check again: forwarding the earlier replies (r.end) may have made their client release this connection
			uc.deliverSpecial(frame)
		}
		uc.positionIsNew = frame[0] == '>' && uc.positionIsNew
		off += n
	}
	r.end(off)
	return off, err
}

// replyRun is a run of consecutive replies to one client, which are copied in one piece.
type replyRun struct {
	link *upstreamConn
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
		r.c.receive(r.link, r.in[r.from:off], r.n)
		r.c, r.n = nil, 0
	}
}

// mayBeSpecial reports whether a frame may be anything but a plain reply to the request at the
// head of the queue.
func (uc *upstreamConn) mayBeSpecial(frame []byte) bool {
	switch frame[0] {
	case '>':
		return true
	case '-':
		if !uc.native && (isRefusal(frame) || isMoved(frame)) || isOutOfMemory(frame) {
			return true
		}
	}
	return uc.toResend != nil || uc.upstream.subscriptions != nil || uc.upstream.broadcast != nil
}

// deliverSpecial handles the frames that cannot simply be forwarded: push frames, pub/sub messages,
// errors that mean the node is not serving, and replies that the proxy has to inspect.
func (uc *upstreamConn) deliverSpecial(frame []byte) {
	u := uc.upstream
	if isOutOfMemory(frame) {
		u.loop.engine.doubtMaster()
	}
	if isMoved(frame) && u.loop.cluster == nil {
		u.loop.engine.logStrayRedirect(uc.addr)
	}
	switch {
	case frame[0] == '>' && uc.native && uc.takePush(frame):
		return
	case u.subscriptions != nil && u.subscriptions.takeMessage(uc, frame):
		return
	case u.broadcast != nil && u.broadcast.takeMessage(frame):
		return
	case frame[0] == '>' && u.set.key.tracker != nil:
		u.set.key.tracker.takePush(u, frame)
		return
	case frame[0] == '>' && u.broadcast == nil:
		if u.owner != nil {
			u.owner.writeMessage(frame)
		}
		return
	case u.queue.inFlight() == 0 && uc.messages.draining:
		u.disconnect(masterChanged, false)
		return
	case u.queue.inFlight() == 0:
		uc.fail(uc.addr + " sent a reply without a request")
		return
	case u.queue.peek().routed:
		uc.deliverRouted(frame)
		return
	case frame[0] == '-' && u.dedicated && u.loop.cluster != nil && uc.takeDetour(frame):
		return
	case uc.toResend != nil && u.queue.peek().refused():
		uc.takeRefusedBlock()
		return
	case frame[0] == '-' && !uc.native && (isRefusal(frame) || uc.isRecall(frame)) && uc.takeRefusal(frame):
		return
	case frame[0] == '*' && !uc.native && uc.refusesScriptInExec(frame) && uc.takeRefusal(frame):
		return
	case uc.toResend != nil && uc.holdBackReply(frame):
		return
	}
	uc.deliverReply(frame)
}

// deliverReply gives one reply to the request at the head of the queue.
func (uc *upstreamConn) deliverReply(frame []byte) {
	u := uc.upstream
	e := u.queue.peek()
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
	woken := e.kind == kindBlocking && e.keys != freshness.NoKeys && !uc.positionIsNew
	stuck := false
	if e.cmd == execCommand && x != nil && x.lastOnly && (frame[0] == '-' || x.multiRefused) {
		frame, stuck = x.refusedBySteps(frame, e.repliesLeft)
	}
	if done {
		if uc.shard.term != 0 {
			uc.noteWrite(e)
		}
		if u.subscriptions != nil && !u.subscriptionsLost {
			u.subscriptions.noteCaching(e.cmd, frame)
		}
		uc.noteAnswered(e, u.queue.firstFrame())
		if e.large != nil {
			uc.recycle(e.large)
		}
		u.queue.pop()
	} else if x != nil && x.onMarkReply != nil {
		x.onMarkReply(frame)
	}
	if x != nil && x.onReply != nil && (done || !x.lastOnly) {
		if replacement, replace := x.onReply(frame); replace {
			frame = replacement
		}
	}
	if pass && len(frame) > 0 && !(woken && u.loop.fence.interceptWoken(c, frame)) {
		c.write(frame)
	}
	if done && c != nil && x != nil && x.showsNoData {
		c.countAnswered(1)
	} else if done && c != nil {
		c.receive(uc, nil, 1)
	}
	if pass && c.loop.engine.settings.Current().LimitsOutput {
		c.checkOutputLimit()
	}
	if stuck && uc.upstream != nil {
		uc.fail("a transaction is open on the connection to " + uc.addr)
	}
}

// isRefusal reports whether an error reply of a plain Redis says that this node does not serve
// the request now. The proxy then finds a node that does; the client must not see the error.
func isRefusal(frame []byte) bool {
	return bytes.HasPrefix(frame, []byte("-READONLY ")) || bytes.HasPrefix(frame, []byte(abortedBecause+"READONLY ")) ||
		bytes.HasPrefix(frame, []byte("-LOADING ")) || bytes.HasPrefix(frame, []byte("-MASTERDOWN ")) || bytes.HasPrefix(frame, []byte("-UNBLOCKED force unblock ")) ||
		bytes.HasPrefix(frame, []byte("-ERR WAIT cannot be used with replica ")) || bytes.HasPrefix(frame, []byte("-ERR WAITAOF cannot be used with replica "))
}
