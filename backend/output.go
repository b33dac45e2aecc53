package backend

import (
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/resp"
	"holdfast/conf"
)

// reply sends the reply to a request that finished asynchronously, such as a blocking command. gate is
// the replication offset that must be confirmed before the reply is sent; 0 sends it at once. The
// client's CLIENT REPLY mode applies. The engine lock is held.
func (s *session) reply(b []byte, gate uint64) {
	s.keepLateReply(b)
	switch s.replyMode {
	case replyOn:
		s.send(appendWatchMark(nil, s), gate, 0)
		s.send(b, gate, 1)
	case replySkip:
		s.send(b, gate, 1)
		s.replyMode = replySkipping
	case replySkipping:
		s.replyMode = replyOn
	}
}

// acknowledge is like reply, for a request whose write is already in the stream and ends at the given offset. If the
// append-only file has failed since, the gate no longer holds the reply back.
func (s *session) acknowledge(b []byte, end uint64) {
	if aof := &s.node.aof; end > 0 && aof.Bypassed() {
		b = resp.AppendError(nil, unsyncedText(aof.Err()))
	}
	s.reply(b, end)
}

// push sends the client an unsolicited message, such as a Pub/Sub message. The caller holds the engine
// lock.
func (s *session) push(b []byte) {
	if len(b) > 0 && !s.cursors.follows(b) {
		s.node.readLease.beforePush(s)
		s.send(b, 0, 0)
	}
}

// send sends asynchronous output, such as a push message, to a client. If the client's own command is
// running, the output follows that command's reply.
func (s *session) send(b []byte, gate uint64, replies int) {
	n := s.node
	switch {
	case len(b) == 0:
	case s == n.current.woken:
		n.current.afterWoken = append(n.current.afterWoken, b...)
	case s == n.current.client:
		n.current.afterReply = append(n.current.afterReply, b...)
	default:
		if gate > 0 || replies > 0 {
			n.readLease.beforeOutput(s, gate)
		}
		s.deliver(b, gate, replies)
	}
}

// deliver passes output to the client's event loop. It copies the output if that is not the current loop.
func (s *session) deliver(b []byte, gate uint64, replies int) {
	if s.conn.Loop() == s.node.current.loop {
		s.sendPosted()
		s.sendHere(b, gate, replies)
		return
	}
	s.node.Stream.Publish() // publish the batch's writes now: the client's event loop may send b before the batch ends, and the writes must reach the append-only file first
	own := append([]byte(nil), b...)
	s.posted.Add(int32(replies))
	if s.mailbox.put(postedOutput{own, gate, replies}) {
		s.conn.Loop().Post(s.sendPosted)
	}
}

// sendHere writes b to the client. It queues b instead if earlier replies are still waiting, or if
// replicas have not yet confirmed the replication offset given in gate. It must run on the client's
// event loop.
func (s *session) sendHere(b []byte, gate uint64, replies int) {
	switch {
	case s.conn.Closed() || s.closeWhenSent && replies == 0:
	case gate > 0 && gate > s.node.gate.confirmed() || !s.pending.Empty():
		s.hold(b, gate, replies)
	default:
		s.conn.Write(b)
	}
	s.limitOutput()
}

// mailbox queues the output that other goroutines produce for a client until the client's event loop sends
// it. The loop empties it before it adds output of its own. Otherwise a message could arrive after a later
// message, or after the reply to the UNSUBSCRIBE that followed it.
type mailbox struct {
	nonEmpty atomic.Bool // lets the event loop check for items without locking mu
	mu       sync.Mutex
	items    []postedOutput
}

// postedOutput holds the arguments of session.sendHere.
type postedOutput struct {
	b       []byte
	gate    uint64
	replies int
}

// put appends output, and reports whether the mailbox was empty.
func (m *mailbox) put(o postedOutput) (first bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.items = append(m.items, o)
	return !m.nonEmpty.Swap(true)
}

// take removes and returns all output.
func (m *mailbox) take() []postedOutput {
	if !m.nonEmpty.Load() {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	items := m.items
	m.items = nil
	m.nonEmpty.Store(false)
	return items
}

// sendPosted sends the contents of the mailbox. It runs on the client's event loop.
func (s *session) sendPosted() {
	for _, o := range s.mailbox.take() {
		s.posted.Add(int32(-o.replies))
		s.sendHere(o.b, o.gate, o.replies)
	}
}

// uncounted is the number of reply bytes that client-output-buffer-limit ignores. Redis likewise
// ignores its fixed reply buffer of at least 1 KB (PROTO_REPLY_MIN_BYTES), so that a client that reads
// its replies works even with the smallest limit.
const uncounted = 1 << 10

// limitOutput closes a client that does not read its replies (networking.c, checkClientOutputBufferLimits).
// It runs on the client's event loop and needs no engine lock, because it reads only what this loop
// changes.
func (s *session) limitOutput() {
	s.countMemory()
	if s.node.clients.memoryLimit.Load() > 0 {
		loopState(s.conn.Loop()).recountLater(s)
	}
	limit := s.outputLimit()
	if limit.Hard == 0 && limit.Soft == 0 || s.conn.Closed() {
		return
	}
	size := int64(s.conn.Unsent() + s.pending.Len())
	s.replayed = min(s.replayed, size)
	size = max(size-s.replayed-uncounted, 0)
	over := limit.Hard > 0 && size > limit.Hard
	if limit.Soft == 0 || size <= limit.Soft {
		s.softSince = 0
	} else if now := time.Now().UnixMilli(); s.softSince == 0 {
		s.softSince = now
	} else {
		over = over || now-s.softSince > limit.SoftFor.Milliseconds()
	}
	if over {
		s.dropOverLimit(size)
		s.conn.Close()
		s.countMemory()
	}
}

// dropOverLimit records that the client is about to be closed because it has size bytes of output.
func (s *session) dropOverLimit(size int64) {
	s.node.Log.Warn("Client closed for overcoming of output buffer limits", "addr", s.addr, "bytes", size)
	s.countOverOutputLimit()
	s.dropped.Store(true)
}

// countOverOutputLimit counts the client, once, as closed for exceeding client-output-buffer-limit.
func (s *session) countOverOutputLimit() {
	if !s.overOutputLimit.Swap(true) {
		s.node.clients.overOutputLimit.Add(1)
	}
}

// replyLimit returns how many bytes of unread replies the current client may have, or 0 if there is no
// limit.
func (c *current) replyLimit() int64 {
	if c.client == nil {
		return 0
	}
	if hard := c.client.classLimit().Hard; hard > 0 {
		return hard + uncounted
	}
	return 0
}

// Buffer limits are meant for single clients, but one proxy link may carry thousands of clients. The proxy enforces the
// limits for each of them. The node never closes a link because of one request or reply:
//
//  1. A request over proto-max-bulk-len or client-query-buffer-limit is skipped and gets an error.
//  2. Replies are bounded by backpressure: the node executes nothing from a link while more than
//     linkBacklog bytes wait for the proxy to read them.
//  3. Push messages, such as those of Pub/Sub, cannot be slowed by backpressure. A link that may receive
//     them is closed when its output exceeds the hard limit by linkAllowance bytes, or at the limit
//     itself if the link belongs to one subscriber.
const (
	linkBacklog   = 1 << 20
	linkAllowance = 256 << 20
)

// outputLimit returns the output buffer limit of this connection. A proxy's connection may carry many
// clients, and then has a higher limit or none. For replicas, the replication backlog enforces the
// limit instead.
func (s *session) outputLimit() conf.OutputLimit {
	limit, subscribed := s.classLimit(), s.subscribed.Load()
	switch {
	case !s.native, subscribed && !s.linkShared:
		return limit
	case s.linkShared && !subscribed, limit.Hard == 0 && limit.Soft == 0:
		return conf.OutputLimit{}
	}
	return conf.OutputLimit{Hard: max(limit.Hard, limit.Soft) + linkAllowance}
}

// classLimit returns client-output-buffer-limit for the client's class.
func (s *session) classLimit() conf.OutputLimit {
	limits := &s.node.Config().OutputLimits
	if s.subscribed.Load() {
		return limits.PubSub
	}
	return limits.Normal
}

// bulkLimit returns the size above which an argument is a protocol error.
func (s *session) bulkLimit() int {
	if s.native {
		return resp.MaxStored
	}
	return int(s.node.Config().ProtoMaxBulkLen)
}

// argumentRefusal returns the error text for a proxy's request that has an argument of the given size,
// or "" if the size is within the limits.
func (s *session) argumentRefusal(size int) string {
	switch cfg := s.node.Config(); {
	case !s.native:
	case int64(size) > cfg.ProtoMaxBulkLen:
		return "ERR Protocol error: invalid bulk length"
	case int64(size) > cfg.ClientQueryBufferMax:
		return "ERR the request is larger than client-query-buffer-limit"
	}
	return ""
}

func longest(args [][]byte) (size int) {
	for _, a := range args {
		size = max(size, len(a))
	}
	return size
}

// abandonReply is called when a command stops in the middle of a reply that exceeds the output limit.
func (s *session) abandonReply() {
	if s.native {
		s.node.ctx.client.CutReply("ERR the reply is larger than client-output-buffer-limit")
		return
	}
	s.countOverOutputLimit()
	s.closing = true
}
