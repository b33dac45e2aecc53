package engine

import (
	"bytes"
	"slices"

	"holdfast/backend/dense"
	"holdfast/backend/netio/bufpool"
	"holdfast/proxy/internal/subscriber"
)

// largeRequest is a request of more than readSize bytes. It is not copied into the queue's shared buffer (fifo.log): it
// stays in the buffer into which it was read, and is written to the node from there. Its bytes never change.
type largeRequest struct {
	frame  []byte
	buffer []byte // the pooled buffer that contains frame, recycled after the reply; nil if it must not be recycled
}

// retainLarge wraps frame, the request bytes of e, in a largeRequest that stays valid until the reply.
// It takes over the client's input buffer if possible, and copies the bytes otherwise.
func retainLarge(e *entry, frame []byte) *largeRequest {
	if r := e.large; r != nil && len(r.frame) == len(frame) && &r.frame[0] == &frame[0] {
		r.buffer = nil // never recycle the buffer: e is being requeued, and its previous connection may still be writing from it
		return r
	}
	if e.client != nil {
		if buffer := e.client.conn.TakeInput(frame); buffer != nil {
			return &largeRequest{frame, buffer}
		}
	}
	buffer := append(bufpool.Get(len(frame)), frame...)
	return &largeRequest{buffer, buffer}
}

// write sends the frames of a batch behind its notices, if any, and reports whether the connection has accepted them.
func (qc *queueConn) write(notices []byte, b batch) bool {
	switch l := qc.nodeQueue.loop; {
	case b.large == nil && len(notices) == 0:
		return len(b.frames) == 0 || qc.nc.Send(b.frames)
	case b.large == nil && len(b.frames) <= maxJoined:
		l.notice = append(notices, b.frames...)
		return qc.nc.Send(l.notice)
	case b.large == nil:
		return qc.nc.SendBehind(notices, b.frames, false)
	case !qc.nc.SendBehind(notices, b.large.frame, true):
		return false
	}
	qc.lent = b.large
	return true
}

// recycle returns the buffer of an answered request to the pool. A server may reply with an error
// before it has read the whole request, so a buffer that the connection may still be writing from is
// left to the garbage collector.
func (qc *queueConn) recycle(r *largeRequest) {
	if r == qc.lent {
		if qc.lent = nil; qc.nc.Untaken() > 0 {
			return
		}
	}
	bufpool.Put(r.buffer)
}

// maxAnnounced limits preallocation: the proxy allocates the full size that a request's header
// announces only after at least 1/maxAnnounced of it has arrived. A client thus cannot reserve much
// memory with a header alone.
const maxAnnounced = 64

// expectRequest preallocates the client's input buffer for a partly received request. The parameter
// have is the number of bytes received so far.
func expectRequest(c *client, have int) {
	if size := have + c.requests.Missing(have); c.access.authenticated && size/maxAnnounced <= have {
		c.loop.memory.expect(c.conn, size)
	}
}

// The proxy collects a whole reply before forwarding it, so that a client never gets half a reply if
// the node dies. A large reply counts toward its recipients' memory limits while it arrives. Once all
// recipients have been closed, the rest of the reply is discarded as it arrives, so that it takes no
// more memory and the node connection stays open for the other clients.

// readSize is the maximum number of bytes in one read from a socket, unless a buffer has been
// preallocated for a larger request or reply.
const readSize = 64 << 10

// directReply is the minimum size, in bytes, of replies that are written to the client straight from
// the receive buffer. Smaller replies are copied to the client's output buffer, so that several can be
// sent in one write.
const directReply = 16 << 10

// takesDirectReplies reports whether replies may be written straight to c's connection, bypassing its
// output buffer. They may not if an output limit applies or if they must be ordered with other
// messages, because both rely on that buffer.
func takesDirectReplies(c *client) bool {
	return !c.closed && c.completion == nil && c.delayed == nil && c.dedicated == nil && c.shared == nil &&
		!c.loop.engine.settings.Current().LimitsOutput
}

// largeReply is the state of an incomplete reply or message of more than readSize bytes.
type largeReply struct {
	recipients []*client // the clients that the reply is for; nil if no large reply is arriving
	inPieces   bool      // the reply is taken out of the connection's input as it arrives
	pieces     [][]byte  // the pooled buffers that hold what was taken; nil if it is discarded
	size       int       // the bytes in pieces
	isMessage  bool      // the data is an unsolicited message, not the reply to a request
}

var errDiscarded = appendError("ERR the reply was discarded because its client is closed")

// No header gives the size of a collection. From piecesFrom bytes on, its reply is collected in buffers of pieceSize,
// because copying it into ever larger buffers would stall all clients of the loop.
const piecesFrom, pieceSize = 2 << 20, 256 << 10

// takeLargeReply handles a partly received large reply, and returns the number of bytes consumed.
func (qc *queueConn) takeLargeReply(partial []byte) int {
	qc.limitLargeReply(partial, len(partial))
	if len(partial) >= piecesFrom && hasUnknownSize(partial) && !qc.large.inPieces && qc.passesThrough(partial) {
		qc.large.inPieces, qc.large.pieces = true, [][]byte{bufpool.Get(pieceSize)}
	}
	if !qc.large.inPieces {
		return 0
	}
	return qc.takePiece(partial)
}

// hasUnknownSize reports whether the reply that begins with head is a collection, other than an array of one string.
// The string's header gives the size of that reply, which is then read without a copy, like that of GET.
func hasUnknownSize(head []byte) bool {
	return bytes.ContainsAny(head[:1], "*%~") && !bytes.HasPrefix(head, []byte("*1\r\n$"))
}

// passesThrough reports whether the reply that begins with head goes to a client's connection without being read.
func (qc *queueConn) passesThrough(head []byte) bool {
	nq := qc.nodeQueue
	return nq != nil && nq.loop.cluster == nil && !qc.mayBeSpecial(head) && nq.fifo.headIsPlain() &&
		nq.fifo.peek().kind != kindBlocking && takesDirectReplies(nq.fifo.peek().client)
}

// limitLargeReply checks a large reply, of which size bytes have arrived, against its recipients' output and memory
// limits. partial is its beginning. If no recipient remains open, the reply is discarded from now on.
func (qc *queueConn) limitLargeReply(partial []byte, size int) {
	recipients, isMessage, known := qc.nodeQueue.recipientsOf(partial)
	if !known {
		return
	}
	for _, c := range recipients {
		if hard := outputLimit(c).Hard; hard > 0 && int64(size) >= hard {
			dropForOutput(c, int64(size))
		}
	}
	audit := &qc.nodeQueue.loop.memory
	qc.large.recipients = recipients
	audit.receiving.Add(qc)
	audit.spend(readSize)
	if slices.ContainsFunc(recipients, func(c *client) bool { return !c.closed }) {
		return
	}
	if nq := qc.nodeQueue; nq != nil && nq.broadcast != nil && isMessage {
		nq.countMessage(partial) // a replay must not begin with it, nor repeat a later message in its place
	}
	qc.large = largeReply{inPieces: true, isMessage: isMessage}
}

// recipientsOf returns the clients that will receive a reply or message, given its first bytes in
// partial. known is false if the proxy itself needs to read the whole frame.
func (nq *nodeQueue) recipientsOf(partial []byte) (recipients []*client, isMessage, known bool) {
	switch {
	case partial[0] != '>' && nq.mirror == nil && nq.fifo.inFlight() > 0 && nq.fifo.peek().isMuted():
		return nil, false, true
	case nq.owner != nil:
		return []*client{nq.owner}, partial[0] == '>' || nq.mirror != nil, true
	case nq.broadcast != nil:
		word, name := firstBulks(partial)
		kind := slices.Index([]string{subscriber.Channels: "message", subscriber.Patterns: "pmessage", subscriber.ShardChannels: "smessage"}, string(word))
		if kind < 0 || name == nil {
			return nil, false, false
		}
		if a := nq.broadcast.hub.topics[kind].Get(dense.View(name)); a != nil {
			recipients = slices.Collect(a.clients.All)
		}
		return recipients, true, true
	case partial[0] == '>' || nq.fifo.inFlight() == 0 || nq.fifo.peek().kind == kindOwn:
		return nil, false, false
	case nq.fifo.peek().client == nil:
		return nil, false, true
	}
	return []*client{nq.fifo.peek().client}, false, true
}

// isMuted reports whether CLIENT REPLY has turned the reply off, and the proxy does not need it either.
func (e *entry) isMuted() bool { return e.noReply && e.client != nil && e.extra == nil }

// takePiece keeps or discards the leading bytes of the input that belong to the large reply, and returns their number.
func (qc *queueConn) takePiece(in []byte) int {
	n, done, err := qc.parser.Skip(in)
	qc.large.keep(in[:n])
	switch {
	case err != nil:
		qc.fail(qc.addr + " sent an invalid reply: " + err.Error())
	case done:
		qc.deliverPieces()
		qc.large, qc.positionIsNew = largeReply{}, false
	case qc.large.pieces != nil:
		qc.limitLargeReply(qc.large.pieces[0], qc.large.size)
	}
	return n
}

// keep appends b to the pieces, unless the reply is discarded.
func (r *largeReply) keep(b []byte) {
	for r.pieces != nil && len(b) > 0 {
		last := &r.pieces[len(r.pieces)-1]
		n := min(len(b), cap(*last)-len(*last))
		if *last, b, r.size = append(*last, b[:n]...), b[n:], r.size+n; len(b) > 0 {
			r.pieces = append(r.pieces, bufpool.Get(pieceSize))
		}
	}
}

func (qc *queueConn) deliverPieces() {
	switch r := &qc.large; {
	case r.isMessage:
	case r.pieces == nil:
		qc.deliverSpecial(errDiscarded)
	case qc.passesThrough(r.pieces[0]):
		e := qc.nodeQueue.fifo.peek()
		c := e.client
		c.loop.readCost.Note(e.cmd, r.size)
		c.conn.WriteBuffers(r.pieces)
		c.totals.NetOut += uint64(r.size)
		qc.deliverReply(nil)
	default: // the client's state has changed while the reply arrived
		qc.deliverSpecial(bytes.Join(r.pieces, nil))
	}
}
