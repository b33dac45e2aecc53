package backend

import (
	"time"

	"holdfast/backend/dense"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/enginelock"
	"holdfast/backend/internal/repl"
	"holdfast/backend/netio/portcheck"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// batch is the state of the requests that a client executes under one acquisition of the engine lock.
type batch struct {
	waitsFor       uint64 // replication offset that replicas must acknowledge before the replies are sent; 0 if the replies need not wait
	needsReadIndex bool   // the batch has a linearizable read, so its replies also wait until the replicas confirm that this node is still the master
	needsReadTime  bool   // the batch has a fresh read (readtime.go)
	replies        int    // number of requests answered so far
	framesFrom     int    // first index in the output at which status messages for a proxy may be inserted
	pushed         bool   // the current request has appended push messages, which CLIENT REPLY does not suppress
	yields         bool   // the current request continues in the next batch, and no other may run before
	usesData       bool   // a request has used the data, so the read lease lets all further ones run
	mayAwaitLease  bool   // the next request waits for the end of a read lease, or the batch has ended too early to tell

	// split is set once a reply of the batch has to wait for replicas to acknowledge a write. The
	// earlier replies can be sent immediately.
	split        bool
	splitAt      int // index in the output of the first reply that has to wait
	splitReplies int // number of replies before splitAt
}

// Limits of one batch. A pipeline that needs more is served over several event loop iterations, so that other clients
// and the replication stream are served in between, and a proxy sees that the node makes progress.
const (
	batchOutput = 1 << 20 // bytes of replies
	batchTime   = 2 * time.Millisecond
)

// deepPipeline is the number of requests from which a batch counts as a deep pipeline. After running a
// deep pipeline, the event loop may busy-poll for more input for as long as the batch took. Batches
// from a proxy never cause polling, because the proxy may need the same CPU cores.
const deepPipeline = 8

// bulkyArgument is the average size of a request's arguments, in bytes, above which it takes little work per byte.
const bulkyArgument = 1 << 10

// runBatch executes the requests in the client's input buffer. It returns the number of bytes
// consumed, and whether it stopped early with more requests to execute.
func (n *Node) runBatch(s *session, in []byte) (took int, more bool) {
	x := n.beginBatch(s, in)
	start, began, calls := len(x.Out), n.timing.clock, n.Counters.Commands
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
	}
	if s.unread > 0 || s.multi != nil {
		s.limitRequest()
	}
	n.Counters.NetIn += int64(took)
	n.Counters.NetOut += int64(len(x.Out) - start + x.Splices.Bytes())
	n.CommandTime += time.Duration(n.timing.clock - began)
	n.timing.turns.Add(n.timing.clock-began, n.Counters.Commands-calls)
	n.Scheduler.Count(s.batch.replies)
	if s.batch.replies >= deepPipeline && !s.native {
		s.conn.Loop().AllowPolling(time.Duration(n.timing.clock - began))
	}
	n.endBatch(s, x, start)
	n.tracker.broadcast()
	n.assureWaiting()
	n.current.loop = nil
	return took, more
}

// beginBatch prepares the node for a client's requests.
func (n *Node) beginBatch(s *session, in []byte) *commands.Ctx {
	n.current.loop, n.current.client = s.conn.Loop(), s
	if !n.Mu.Yielded() { // keep the cached time unchanged while a slow script is suspended so that other clients can be answered
		n.tick()
		n.clock.announceStep()
	}
	if s.linkID == "" {
		n.Mu.ClearRequest()
	}
	if n.gate.lease.over || n.Confirm.NeedsLease() {
		n.checkLease()
	}
	s.lastActive, s.unread = n.Now, len(in)
	if n.clients.memoryLimit.Load() > 0 {
		s.countMemory()
		n.clients.evictOverLimit() // may evict this client before it uses more memory
	}
	if n.ClientMemory.Load() > n.memory.ClientsLimit {
		n.memory.Remeasure()
	}
	s.batch, s.parser.BulkLimit = batch{}, s.bulkLimit()
	n.gate.updateConfirmed()
	n.ctx.client.Out, n.ctx.client.Proto = s.conn.Buf(), s.proto
	if s.conn.CanSplice() && s.pending.Empty() {
		n.ctx.client.AllowSplices()
	}
	return &n.ctx.client
}

// runRequests executes requests until one is incomplete or the client blocks. more is true if it stopped at
// a limit of the batch to let other clients run.
func (n *Node) runRequests(s *session, x *commands.Ctx, in []byte) (took int, more bool) {
	start, until := len(x.Out), n.timing.clock+int64(n.timing.batchTime)
	expected := 0 // position in the input up to which keys have been prefetched
	s.cursors.continueReplay(x)
	for took < len(in) && s.waiting == nil && !s.reach.active && !s.closing && !s.replica.detached {
		if len(x.Out)-start+x.Splices.Bytes() > batchOutput || n.timing.clock > until || s.batch.yields {
			s.batch.mayAwaitLease = !s.batch.usesData && len(x.Out) <= promptOutput
			return took, true
		}
		if in[took] != '*' && s.native {
			if size := s.takeNotice(in[took:]); size > 0 {
				took, expected = took+size, 0
				continue
			}
		}
		args, size, err := s.parser.Next(in[took:])
		if err != nil {
			waitsForDisk := n.Role.Serving && portcheck.IsQuestion(in[took:]) && n.aof.Err() == nil &&
				n.gate.syncs.Hangs(n.gate.durable.Releasable(), uint64(n.Stream.Offset()), time.Now())
			if !waitsForDisk {
				x.Err("ERR " + err.Error() + portcheck.Padding(in[took:]))
			}
			s.closing = true
			break
		}
		if size == 0 {
			n.expectLarge(s, in[took:])
			break
		}
		if !s.batch.usesData && len(args) > 0 && stallsForLease(s, args) {
			s.batch.mayAwaitLease = true
			s.holdup.note()
			break
		}
		if n.PausedUntil != 0 && len(args) > 0 && !n.Mu.Yielded() && !s.skipsRequest(args) && n.stallsFor(s, args, in[took:]) {
			n.pause.freePausedLink(s, x)
			break
		}
		if took >= expected && took+2*size <= len(in) && in[took+size] == '*' { // a lone request before a fragment or a notice would pause prefetching
			expected = took + n.prefetchRequests(s, in[took:])
		}
		took += size
		s.conn.Anticipate(size)
		if size > len(args)*bulkyArgument {
			s.conn.AnticipateRun(size)
		}
		switch {
		case len(args) == 0:
			s.checks = s.checks || s.last == nil && string(in[took-size:took]) == protocol.CheckMark
		case size > largeRequest && s.argumentRefusal(longest(args)) != "":
			n.refuseRequest(s, x, s.argumentRefusal(longest(args)))
		case size > largeRequest && !s.reserve(n.commands.requestCost(s, args, size)):
			n.refuseRequest(s, x, n.memory.Refusal(int64(size)))
		default:
			n.serve(s, x, args)
		}
		s.holdup.end()
	}
	return took, false
}

// serve runs one request, then retries the blocked clients that wait for keys that the request
// changed. It also applies the client's CLIENT REPLY mode.
func (n *Node) serve(s *session, x *commands.Ctx, args [][]byte) {
	before := len(x.Out)
	s.batch.pushed = false
	if s.linkSkips {
		if s.skipsRequest(args) {
			return
		}
		s.linkPaused = false
	}
	n.Mu.Begin(enginelock.Command)
	s.countRequest()
	n.exec(s, x, args)
	if s.keeper != nil {
		s.keepReply(x, before, s.last)
	}
	if n.blocking.isDue() {
		n.serveReady()
	}
	n.served(s, x, before)
}

// countRequest assigns the next sequence number to a request from a proxy, before the request is
// executed or refused.
func (s *session) countRequest() {
	s.senders.Next()
	if s.linkID != "" {
		s.request++
		s.node.Mu.SetRequest(s.shownLink, s.request)
	}
}

// served finishes a request: it applies the client's CLIENT REPLY mode and appends queued push
// messages. The last parameter is the index in x.Out at which the request's reply starts.
func (n *Node) served(s *session, x *commands.Ctx, before int) {
	switch s.replyMode {
	case replyOff, replySkipping:
		if !s.batch.pushed {
			x.Truncate(before)
		}
		if s.replyMode == replySkipping && s.waiting == nil {
			s.replyMode = replyOn // skipping ends only if the client is not blocked; otherwise the reply to skip is still to come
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
		n.current.afterReply = dense.Reuse(n.current.afterReply)
	}
}

// endBatch passes the batch's replies to the connection. Replies that expose unconfirmed writes are
// queued instead, until those writes are confirmed.
func (n *Node) endBatch(s *session, x *commands.Ctx, start int) {
	b := &s.batch
	gate := b.waitsFor // not stored in the batch, which a paused script continues
	if s.native {
		at, size := max(start, b.framesFrom), len(x.Out)
		x.Out = n.insertPosition(s, x.Out, at)
		x.Splices.Shift(at, len(x.Out)-size)
		gate = s.gateOf(b)
	}
	if len(x.Out) > start && s.mustHold(gate) {
		at := start
		if s.pending.Empty() && b.split && !s.native {
			at, b.replies = b.splitAt, b.replies-b.splitReplies
		}
		s.holdFrom(x, at, gate)
	}
	if s.replica.detached {
		x.Inline(start)
	}
	s.output(x)
	if s.parser.Unauthenticated && s.conn.Untaken() > bufferBeforeLogin {
		s.conn.Close()
	}
	s.limitOutput()
}

// mustHold reports whether replies have to wait, for the given gate or behind earlier replies.
func (s *session) mustHold(gate uint64) bool {
	return gate > 0 && gate > s.node.gate.confirmed() || !s.pending.Empty()
}

// holdFrom moves the replies in x.Out[at:] to the session's queue of delayed replies. They wait there
// until the writes that they depend on are confirmed.
func (s *session) holdFrom(x *commands.Ctx, at int, gate uint64) {
	x.Inline(at)
	held := x.Out[at:]
	x.Out = x.Out[:at]
	if at == 0 && len(held) > uncopiedReply && s.pending.Len() == 0 {
		s.pending.UseBuffer(held)
		x.Out = nil
	}
	s.hold(held, gate, s.batch.replies)
}

// uncopiedReply is the size in bytes above which replies that wait for confirmation are not copied.
// They stay in the buffer in which they were built, and are written from there.
const uncopiedReply = 64 << 10

// promptOutput is the size in bytes above which a client's replies are written immediately, instead of
// at the end of the event loop iteration.
const promptOutput = 16 << 10

// output hands the reply buffer to the connection. Small replies are written at the end of the event loop
// iteration, which avoids waking clients for little work (a sixth of LPUSH's CPU time at pipeline depth
// 16). Large replies are written immediately, while they are still in the CPU cache.
func (s *session) output(x *commands.Ctx) {
	switch {
	case s.batch.mayAwaitLease && !s.native && x.Splices.Bytes() == 0:
		// A client that has left would answer with a reset, which discards its waiting requests. The next batch flushes.
		s.conn.ReturnBuf(x.Out)
	case x.Splices.Bytes() > 0:
		s.conn.SetBufSpliced(x.Out, x.Splices.All())
	case len(x.Out) > promptOutput:
		s.conn.SetBuf(x.Out)
	case len(x.Out) > 0:
		s.conn.SetBufLater(x.Out)
	default:
		s.conn.ReturnBuf(x.Out)
	}
	x.Out = nil
	x.Splices.Reset()
}

// In a client's pipeline and in a master's stream, the next commands are known in advance, so their
// keys can be prefetched. A lookup in a large keyspace mostly waits for memory, and these waits
// overlap if the store looks up many keys together. The first argument is assumed to be the key; for
// the few commands where it is not, the prefetch is useless but harmless.
const (
	prefetchLimit = 64 // maximum number of commands whose keys are prefetched together
	prefetchPause = 15 // number of a client's batches that skip prefetching after a useless prefetch
)

// prefetchRequests prefetches the keys of the next requests in a client's pipeline. If all of them name the
// same key, it looks up the members or fields that they name. It returns how many bytes of the pipeline it
// has covered.
func (n *Node) prefetchRequests(s *session, in []byte) int {
	if s.noPrefetch > 0 {
		s.noPrefetch--
		return len(in)
	}
	var ahead [prefetchLimit][]byte
	keys, looked := resp.Ahead(in, 1, ahead[:0])
	db, useful := n.Store.DB(s.db), false
	if len(keys) == 1 {
		members, _ := resp.Ahead(in[:looked], 2, ahead[1:1])
		useful = db.PrefetchMembers(keys[0], members)
	} else {
		useful = db.Prefetch(keys)
	}
	if !useful {
		s.noPrefetch = prefetchPause
	}
	return looked
}

// prefetchCommands loads into the CPU cache the keys of the commands that this replica has received
// from its master and is about to apply.
func (n *Node) prefetchCommands(commands []repl.Command) {
	var ahead [prefetchLimit][]byte
	keys := ahead[:0]
	for _, c := range commands[:min(len(commands), prefetchLimit)] {
		if c.DB == commands[0].DB && len(c.Args) > 1 {
			keys = append(keys, c.Args[1])
		}
	}
	n.Store.DB(commands[0].DB).Prefetch(keys)
}
