package proxy

import (
	"bytes"
	"math"

	"holdfast/backend/netio"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// upstreamConn is one connection to a node. It belongs to one upstream until that gives it up;
// whatever arrives later is ignored.
type upstreamConn struct {
	upstream        *upstream // nil: it was given up
	nc              *netio.Conn
	addr            string
	parser          resp.Replies
	handshake       handshake
	progress        progress
	open            bool   // the handshake is over
	openedAt        uint32 // when the handshake ended, on the proxy's clock
	peerMayHaveDied bool   // the connection was lost in a way that the end of the node's process can cause
	native          bool   // the node speaks HOLDFAST; else it is a plain Redis
	node            *node
	hello           protocol.HelloReply // of a native node
	position        protocol.Position   // of the node's data, as of its last replies
	positionIsNew   bool                // no reply has come since the node reported it
	// toResend is set once the node has refused a request (a plain Redis), or not confirmed a
	// read in time (a native node). From then on nothing more is sent on this connection, each
	// reply that is still to come decides about its own request, and toResend collects the
	// requests that are sent again on the next connection (refusal.go, unconfirmed.go).
	toResend *queue
	// laterWrites are the writes among the requests that were in flight when toResend was set
	// on a native connection, and laterWritesFrom was the queue's head then. A read must not be
	// sent again if its client has written to the same keys after it.
	laterWrites     laterWrites
	laterWritesFrom uint
	refusal         string // why toResend was set, for error texts
	positionAsked   bool   // HOLDFAST EPOCH is on its way

	// For a connection whose requests the node numbers (lostconn.go):
	numbersRequests bool                   // it does
	id              string                 // by which the node knows the connection (HOLDFAST LINK)
	window          int                    // how many entries may be in flight
	unchangedAt     protocol.Position      // where the history was when nothing that is in flight had changed anything
	outcomes        *protocol.LinkOutcomes // what the node knows of the requests on the connection before; nil: nothing
	longRequest     uint64                 // the number of the request that the node has been executing for long; 0: there is none

	clientID int64 // by which the node knows a dedicated connection
}

func newUpstreamConn(u *upstream, conn *netio.Conn, addr string) *upstreamConn {
	uc := &upstreamConn{upstream: u, nc: conn, addr: addr, node: u.loop.nodeAt(addr)}
	u.conn = uc
	if u.node != nil {
		u.loop.replicaWatch.arm()
	}
	uc.handshake.begin(uc)
	return uc
}

// takesRequests reports whether requests may be sent on the connection.
func (uc *upstreamConn) takesRequests() bool { return uc.open && uc.toResend == nil }

// room is how many more entries may be in flight.
func (uc *upstreamConn) room() int {
	if !uc.numbersRequests {
		return math.MaxInt
	}
	return max(uc.window-uc.upstream.queue.inFlight(), 0)
}

// abandon closes the connection, whose upstream goes on without it.
func (uc *upstreamConn) abandon() {
	uc.upstream = nil
	uc.nc.Close()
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
	uc.peerMayHaveDied = mayHaveDied(err)
	uc.fail(why)
}

// fail has the upstream give the connection up and make another one.
func (uc *upstreamConn) fail(why string) {
	u := uc.upstream
	u.disconnect(why, false)
	u.connectLater(why)
}

// Data implements netio.Session: replies have come.
func (uc *upstreamConn) Data(_ *netio.Conn, in []byte) int {
	uc.progress = progress{}
	off := 0
	for uc.upstream != nil && !uc.open && off < len(in) {
		n, err := uc.parser.Next(in[off:])
		if err != nil {
			uc.fail("the greeting of " + uc.addr + " is not understood: " + err.Error())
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
	if uc.upstream == nil {
		return len(in)
	}
	return off
}

// deliver passes the replies on to the clients, and then looks at what had to wait for them.
func (uc *upstreamConn) deliver(in []byte) int {
	off, err := uc.deliverReplies(in)
	if err != nil {
		uc.fail(uc.addr + " sent what is no reply: " + err.Error())
	}
	u := uc.upstream
	if u == nil {
		return len(in)
	}
	if u.queue.localReplies > 0 {
		u.deliverLocalReplies()
	}
	if len(u.queue.unsent()) > 0 { // they may have gathered long enough
		u.settleSoon()
	}
	if uc.toResend != nil && uc.upstream != nil {
		uc.finishResend()
	}
	return off
}

// deliverReplies takes whole replies off in, until the upstream gives the connection up.
func (uc *upstreamConn) deliverReplies(in []byte) (off int, err error) {
	r := replyRun{link: uc, in: in}
	for off < len(in) && uc.upstream != nil {
		var n int
		u := uc.upstream // another one after a SlowScript frame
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
			if e.keys != noKeys {
				uc.noteAnswered(e, u.queue.firstFrame())
			}
			r.add(e.client, off)
			u.queue.pop()
		} else if r.end(off); uc.upstream != nil { // else its client was answered all and gave it back
			uc.deliverSpecial(frame)
		}
		uc.positionIsNew = frame[0] == '>' && uc.positionIsNew
		off += n
	}
	r.end(off)
	return off, err
}

// replyRun is a run of neighbouring replies to one client, which are copied in one piece.
type replyRun struct {
	link *upstreamConn
	in   []byte
	c    *client
	from int // of in
	n    int // replies
}

// add lets the reply at off join the client's run.
func (r *replyRun) add(c *client, off int) {
	if c != r.c {
		r.end(off)
		r.c, r.from = c, off
	}
	r.n++
}

// end passes on the run, which reaches to off.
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
		if !uc.native && isRefusal(frame) || isOutOfMemory(frame) {
			return true
		}
	}
	return uc.toResend != nil || uc.upstream.subscriptions != nil || uc.upstream.broadcast != nil
}

// deliverSpecial deals with push frames, refusals, and replies to requests that need more than
// to be passed on.
func (uc *upstreamConn) deliverSpecial(frame []byte) {
	u := uc.upstream
	if isOutOfMemory(frame) {
		u.loop.proxy.doubtMaster()
	}
	switch {
	case frame[0] == '>' && uc.native && uc.takePush(frame):
		return
	case u.subscriptions != nil && u.subscriptions.takeMessage(uc, frame):
		return
	case u.broadcast != nil && u.broadcast.takeMessage(frame):
		return
	case frame[0] == '>' && u.broadcast == nil:
		if u.owner != nil {
			u.owner.writeMessage(frame)
		}
		return
	case u.queue.inFlight() == 0:
		uc.fail(uc.addr + " sent a reply without a request")
		return
	case uc.toResend != nil && u.queue.peek().refused():
		uc.takeRefusedBlock()
		return
	case frame[0] == '-' && !uc.native && isRefusal(frame) && uc.takeRefusal(frame):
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
		case x.lastOnly && !done, pass && e.kind == kindBlocking && c.isUnblocked(frame):
			pass = false
		}
	}
	stuck := false
	if e.cmd == execCommand && x != nil && x.lastOnly && (frame[0] == '-' || x.multiRefused) {
		frame, stuck = x.refusedBySteps(frame, e.repliesLeft)
	}
	if done {
		uc.noteAnswered(e, u.queue.firstFrame())
		u.queue.pop()
	}
	if x != nil && x.onReply != nil && (done || !x.lastOnly) {
		if replacement, replace := x.onReply(frame); replace {
			frame = replacement
		}
	}
	if pass && len(frame) > 0 {
		c.write(frame)
	}
	if done && c != nil && x != nil && x.showsNoData {
		c.countAnswered(1)
	} else if done && c != nil {
		c.receive(uc, nil, 1)
	}
	if pass && c.loop.proxy.limitsOutput {
		c.checkOutputLimit()
	}
	if stuck && uc.upstream != nil {
		uc.fail("a transaction is open on the connection to " + uc.addr)
	}
}

// isRefusal reports whether an error reply of a plain Redis says that this node does not serve
// the request now. The proxy then finds a node that does; the client must not see the error.
func isRefusal(frame []byte) bool {
	return bytes.HasPrefix(frame, []byte("-READONLY ")) || bytes.HasPrefix(frame, []byte("-LOADING ")) ||
		bytes.HasPrefix(frame, []byte("-MASTERDOWN ")) || bytes.HasPrefix(frame, []byte("-UNBLOCKED force unblock "))
}
