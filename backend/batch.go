package backend

import (
	"time"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/enginelock"
	"holdfast/conf"
)

// batch has the state of one run of a client's requests.
type batch struct {
	waitsFor       uint64 // offset that the replies wait for; 0: none
	needsReadIndex bool   // the replies also wait for a read index (strong reads)
	replies        int    // requests answered
	framesFrom     int    // on a native link: frames may stand in the output from here on
	pushed         bool   // the current request has appended push messages, which CLIENT REPLY does not suppress

	// The replies before the first one that has to wait can leave at once.
	split        bool
	splitAt      int // where the first waiting reply begins
	splitReplies int // number of replies before it
}

// batchOutput bounds the bytes of replies of one batch. A pipeline that asks for more is served in
// several turns, so that other clients get theirs in between.
const batchOutput = 1 << 20

// runBatch executes the requests in in. It returns how many bytes it has taken, and more if it has
// stopped before the end though it could go on.
func (n *Node) runBatch(s *session, in []byte) (took int, more bool) {
	x := n.beginBatch(s, in)
	start, began, calls := len(x.Out), n.timing.clock, n.stats.Commands
	if s.tooLarge == "" {
		took, more = n.runRequests(s, x, in)
	}
	if s.tooLarge != "" {
		took, more = n.skipRequest(s, x, in, took)
	}
	s.parser.Release(in)
	n.current.client, s.unread = nil, len(in)-took
	if s.unread > 0 {
		s.unread -= s.parser.Started(in[took:])
		s.limitRequest()
	}
	n.stats.NetIn += int64(took)
	n.stats.NetOut += int64(len(x.Out) - start)
	n.timing.turns.Add(n.timing.clock-began, n.stats.Commands-calls)
	n.endBatch(s, x, start)
	n.broadcast()
	if n.links.replies.Evicted() {
		n.assureWaiting()
	}
	n.current.loop = nil
	return took, more
}

// beginBatch prepares the node for a client's requests.
func (n *Node) beginBatch(s *session, in []byte) *commands.Ctx {
	n.current.loop, n.current.client = s.conn.Loop(), s
	if !n.mu.Yielded() { // the clock stands still while a script pauses
		n.tick()
	}
	if s.linkID == "" {
		n.mu.SetRequest(0)
	}
	if n.lease.over || n.confirm.NeedsLease() {
		n.checkLease()
	}
	s.lastActive, s.unread = n.now, len(in)
	if n.memory.clientLimit.Load() > 0 {
		s.countMemory()
		n.evictClients() // perhaps this client, before it takes more memory
	}
	if n.memory.clients.Load() > n.headroom.clients {
		n.remeasure()
	}
	s.batch = batch{}
	n.updateConfirmed()
	n.ctx.client.Out, n.ctx.client.Proto = s.conn.Buf(), s.proto
	return &n.ctx.client
}

// runRequests runs requests until the next one is incomplete or the client has to wait. It returns
// more if it stops because the replies are so many that other clients come first.
func (n *Node) runRequests(s *session, x *commands.Ctx, in []byte) (took int, more bool) {
	start := len(x.Out)
	expected := 0 // the keys of the requests up to here were prefetched
	for took < len(in) && s.waiting == nil && !s.closing && !s.replica.detached {
		if len(x.Out)-start > batchOutput {
			return took, true
		}
		args, size, err := s.parser.Next(in[took:])
		if err != nil {
			x.Err("ERR " + err.Error())
			s.closing = true
			break
		}
		if size == 0 {
			n.expectLarge(s, in[took:])
			break
		}
		if n.pause.until != 0 && len(args) > 0 && !n.mu.Yielded() && !s.skipsRequest(args) && n.stallsFor(s, args) {
			n.freePausedLink(s, x)
			break
		}
		if took >= expected && took+size < len(in) { // more requests follow
			expected = took + n.prefetchRequests(s, in[took:])
		}
		took += size
		switch {
		case len(args) == 0:
		case size > largeRequest && !n.pressure.grant(n.commands.requestCost(s, args, size)):
			n.refuseRequest(s, x, n.headroom.refusal(int64(size)))
		default:
			n.serve(s, x, args)
		}
	}
	return took, false
}

// serve runs one request, then the requests of clients that were blocked on what it has changed. It
// applies CLIENT REPLY.
func (n *Node) serve(s *session, x *commands.Ctx, args [][]byte) {
	before := len(x.Out)
	s.batch.pushed = false
	if s.linkSkips {
		if s.skipsRequest(args) {
			return
		}
		s.linkPaused = false
	}
	n.mu.Begin(enginelock.Command)
	s.countRequest()
	n.exec(s, x, args)
	if len(n.blocking.ready) > 0 {
		n.serveReady()
	}
	n.served(s, x, before)
}

// countRequest numbers a request of a proxy link before it is executed or refused.
func (s *session) countRequest() {
	if s.linkID != "" {
		s.request++
		s.node.mu.SetRequest(s.request)
	}
}

// served ends serve. The reply begins at before.
func (n *Node) served(s *session, x *commands.Ctx, before int) {
	switch s.replyMode {
	case replyOff, replySkipping:
		if !s.batch.pushed {
			x.Out = x.Out[:before]
		}
		if s.replyMode == replySkipping && s.waiting == nil {
			s.replyMode = replyOn // a blocked client's reply comes later, and is the one to skip
		}
	case replySkip:
		s.replyMode = replySkipping
	default:
		if s.batch.waitsFor > 0 && !s.batch.split && s.waiting == nil {
			s.batch.split, s.batch.splitAt, s.batch.splitReplies = true, before, s.batch.replies
		}
		s.batch.replies++
	}
	if s.tracking != nil {
		s.endCaching()
	}
	x.Proto = s.proto
	if len(n.current.afterReply) > 0 {
		x.Out = append(x.Out, n.current.afterReply...)
		n.current.afterReply = n.current.afterReply[:0]
	}
}

// endBatch passes the replies to the connection, or holds them until the stream is confirmed.
func (n *Node) endBatch(s *session, x *commands.Ctx, start int) {
	b := &s.batch
	if s.native {
		x.Out = n.insertPosition(s, x.Out, max(start, b.framesFrom))
		b.waitsFor = max(b.waitsFor, n.readIndexFor(b))
	}
	if len(x.Out) > start && (b.waitsFor > 0 && b.waitsFor > n.confirmed() || !s.pending.Empty()) {
		at := start
		if s.pending.Empty() && b.split && !s.native {
			at, b.replies = b.splitAt, b.replies-b.splitReplies
		}
		if at == 0 && len(x.Out) > largeReply && s.pending.Len() == 0 {
			s.conn.KeepBuf()
			s.pending.UseBuffer(x.Out) // a copy would take as much memory again
		}
		s.hold(x.Out[at:], b.waitsFor, b.replies)
		x.Out = x.Out[:at]
	}
	if len(x.Out) > 0 {
		s.output(x.Out)
	}
	x.Out = nil
	s.limitOutput()
}

// largeReply is the size from which replies that have to wait stay in the buffer in which they were
// built.
const largeReply = 1 << 20

// promptOutput is how many bytes of replies are written at once.
const promptOutput = 16 << 10

// output passes output to the connection. Small replies leave together with those of the loop's other
// clients, at the end of the turn. Each write would wake a client that then finds little to do and
// sleeps again, which cost a sixth of LPUSH's processor time at depth 16. Large replies are written
// while they are still in the processor's caches.
func (s *session) output(out []byte) {
	if len(out) > promptOutput {
		s.conn.SetBuf(out)
		return
	}
	s.conn.SetBufLater(out)
}

// reply sends the reply to a request that ended outside its own batch, like that of a blocked
// client. The reply waits until the stream is confirmed up to gate; 0 means at once. It applies
// CLIENT REPLY, as serve does. The engine lock is held.
func (s *session) reply(b []byte, gate uint64) {
	switch s.replyMode {
	case replyOn:
		s.send(b, gate, 1)
	case replySkip:
		s.send(b, gate, 1)
		s.replyMode = replySkipping
	case replySkipping:
		s.replyMode = replyOn
	}
}

// push sends a message that answers no request. The engine lock is held.
func (s *session) push(b []byte) { s.send(b, 0, 0) }

// send sends bytes to a client outside its own batch. If the client's command is running, they
// follow its reply. If another loop owns the client, they are copied and sent there.
func (s *session) send(b []byte, gate uint64, replies int) {
	n := s.node
	switch {
	case len(b) == 0:
	case s == n.current.woken:
		n.current.afterWoken = append(n.current.afterWoken, b...)
	case s == n.current.client:
		n.current.afterReply = append(n.current.afterReply, b...)
	case s.conn.Loop() == n.current.loop:
		s.sendHere(b, gate, replies)
	default:
		n.stream.Publish() // the other loop may send b before this batch ends, and makes sure only that published units are in the file
		own := append([]byte(nil), b...)
		s.posted.Add(int32(replies))
		s.conn.Loop().Post(func() {
			s.posted.Add(int32(-replies))
			s.sendHere(own, gate, replies)
		})
	}
}

// sendHere is send on the client's own loop. The bytes never overtake pending replies.
func (s *session) sendHere(b []byte, gate uint64, replies int) {
	switch {
	case s.conn.Closed() || s.closeWhenSent && replies == 0:
	case gate > 0 && gate > s.node.confirmed() || !s.pending.Empty():
		s.hold(b, gate, replies)
	default:
		s.conn.Write(b)
	}
	s.limitOutput()
}

// uncounted is how many bytes of replies the output limits ignore. In Redis these have a buffer of
// their own, of at least 1 KB (PROTO_REPLY_MIN_BYTES), so that a client which reads gets through
// even with the smallest limit.
const uncounted = 1 << 10

// limitOutput closes a client that does not read its replies (networking.c,
// checkClientOutputBufferLimits). It runs on the client's loop and needs no engine lock, because it
// reads only what this loop changes.
func (s *session) limitOutput() {
	s.countMemory()
	if s.node.memory.clientLimit.Load() > 0 {
		loopState(s.conn.Loop()).recountLater(s)
	}
	limit := s.outputLimit()
	if limit.Hard == 0 && limit.Soft == 0 || s.conn.Closed() {
		return
	}
	size := max(int64(s.conn.Unsent()+s.pending.Len())-uncounted, 0)
	over := limit.Hard > 0 && size > limit.Hard
	if limit.Soft == 0 || size <= limit.Soft {
		s.softSince = 0
	} else if now := time.Now().UnixMilli(); s.softSince == 0 {
		s.softSince = now
	} else {
		over = over || now-s.softSince > limit.SoftFor.Milliseconds()
	}
	if over {
		s.node.log.Warn("Client closed for overcoming of output buffer limits", "addr", s.addr, "bytes", size)
		s.dropped.Store(true)
		s.conn.Close()
		s.countMemory()
	}
}

// outputLimit returns the limit for this client. Replicas have limits elsewhere.
func (s *session) outputLimit() conf.OutputLimit {
	limits := &s.node.cfg().OutputLimits
	if s.subscribed.Load() {
		return limits.PubSub
	}
	return limits.Normal
}

// replyLimit returns how many bytes of replies the client whose batch runs may leave unread; 0
// means any number.
func (c *current) replyLimit() int64 {
	if c.client == nil {
		return 0
	}
	if hard := c.client.outputLimit().Hard; hard > 0 {
		return hard + uncounted
	}
	return 0
}
