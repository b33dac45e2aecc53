package engine

import (
	"maps"
	"slices"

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
	discarding bool
	isMessage  bool // the data is an unsolicited message, not the reply to a request
}

var errDiscarded = appendError("ERR the reply was discarded because its client is closed")

// limitLargeReply checks a partly received large reply against its recipients' output and memory
// limits. If no recipient remains open, it starts to discard the reply. It returns the number of bytes
// discarded.
func (qc *queueConn) limitLargeReply(partial []byte) int {
	recipients, isMessage, known := qc.nodeQueue.recipientsOf(partial)
	if !known {
		return 0
	}
	for _, c := range recipients {
		if hard := outputLimit(c).Hard; hard > 0 && int64(len(partial)) >= hard {
			dropForOutput(c, int64(len(partial)))
		}
	}
	audit := &qc.nodeQueue.loop.memory
	qc.large.recipients, audit.receiving[qc] = recipients, struct{}{}
	audit.spend(readSize)
	if slices.ContainsFunc(recipients, func(c *client) bool { return !c.closed }) {
		return 0
	}
	if nq := qc.nodeQueue; nq.broadcast != nil && isMessage {
		nq.countMessage(partial) // a replay must not begin with it, nor repeat a later message in its place
	}
	qc.large = largeReply{discarding: true, isMessage: isMessage}
	return qc.discardReply(partial)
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
		if a := nq.broadcast.hub.topics[kind][string(name)]; a != nil {
			recipients = slices.Collect(maps.Keys(a.clients))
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

// discardReply skips the leading bytes of the input that belong to the reply being discarded, and
// returns how many it skipped.
func (qc *queueConn) discardReply(in []byte) int {
	n, done, err := qc.parser.Skip(in)
	if err != nil {
		qc.fail(qc.addr + " sent an invalid reply: " + err.Error())
	} else if done {
		if !qc.large.isMessage {
			qc.deliverSpecial(errDiscarded)
		}
		qc.large, qc.positionIsNew = largeReply{}, false
	}
	return n
}
