package engine

import (
	"time"

	"holdfast/backend/command"
	"holdfast/backend/netio"
	"holdfast/backend/netio/portcheck"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/rehearsal"
	"holdfast/proxy/internal/route"
	"holdfast/proxy/internal/usage"
)

// client is one application connection.
//
// The Data method parses the requests, and dispatch chooses a node queue for each. That queue keeps the request until
// the node replies, and the receive method forwards the reply. Most of the state belongs to the types of the fields
// below, which client coordinates.
type client struct {
	loop     *loop
	conn     *netio.Conn
	requests resp.Requests
	input    inputOffsets
	totals   usage.Traffic

	router    *router          // sends requests to the shards of a cluster; nil without a cluster
	rehearsal *rehearsal.Judge // nil unless cluster-rehearsal is on
	replyOrder
	dedicated *nodeQueue           // reserved for this client between requests, for WATCH or a mirror; nil if none
	shared    *sharedSubscriptions // its subscriptions on shared connections; nil if none
	reads     readState
	wait      replicaWait
	access    access
	session
	share     route.Share
	rate      rateLimit
	metered   metered
	stopwatch stopwatch

	delayed     *delayedMessages // pub/sub messages held back until the replicas have the writes that preceded them; usually nil
	completion  *execCompletion  // the EXEC reply that the proxy is assembling; usually nil
	query       *query           // the proxy's query to a node that the current request waits for; usually nil
	lookup      *streamLookup    // finds the stream IDs that $ stands for in the current XREAD; usually nil
	reserved    *streamLookup    // early lookup of the stream IDs that "$" stands for, for an XREAD that still waits in the input buffer; usually nil
	undescribed *undescribed     // the latest command that the master could not describe; usually nil
	lastCommand *command.Command // the most recent command; nil if it was unknown or there was none

	connectedAt        uint64
	lastActive         uint64 // time of the last request, in ms since the proxy started
	overflowSince      uint64 // since when hold-max-bytes or hold-max-commands has blocked the next request; 0 if not blocked
	overSoftLimitSince uint64 // when the unsent output exceeded the soft limit of client-output-buffer-limit; 0 while it is below
	roomWait           roomWait
	unblocker          unblocker
	transfer           transferState

	stalled          bool // input processing is suspended until the loop wakes the client
	awaitsAnswer     bool // between suspend and proceed
	willResume       bool // the client is in loop.toResume
	halfClosed       bool // the peer has shut down its sending side
	leaving          bool // after QUIT or a fatal error: no more requests are read
	closed           bool
	moving           moveState // how far this client's transfer to the new proxy process has progressed during a reload
	isRedirectTarget bool      // named by another client's CLIENT TRACKING REDIRECT
	monitors         bool      // the client has run MONITOR
	isCheck          bool      // the client is one of Holdfast's own checks, which no statistic of the applications counts
}

func newClient(l *loop, conn *netio.Conn, connectedAt uint64) *client {
	c := &client{loop: l, conn: conn, connectedAt: connectedAt, lastActive: connectedAt}
	c.access.client, c.wait.client = c, c
	if cfg := l.engine.cfg; rehearsal.IsOn(cfg) {
		c.rehearsal = &rehearsal.Judge{Split: cfg.ClusterSplit}
	}
	if l.cluster != nil {
		c.router = newRouter(c)
	}
	return c
}

// Data implements netio.Session. It dispatches the complete requests in the input and returns the number
// of bytes consumed.
func (c *client) Data(conn *netio.Conn, in []byte) int {
	c.lastActive = c.loop.engine.clock.coarse()
	if c.totals.Commands > 0 || !portcheck.IsQuestion(in) { // the sentinels' checks leave a proxy idle
		c.loop.engine.lastActivity.note(c.lastActive)
	}
	c.loop.memory.spend(min(len(in), readSize))
	if c.totals.NetIn == 0 {
		c.isCheck = beginsCheck(in)
	}
	c.stopwatch.begin(c, len(in))
	if nq := c.current; nq != nil && nq.fifo.bytes() > maxBacklog && nq.ready() {
		c.stall(len(in))
		return 0
	}
	c.stalled, c.reads.replicaChecked = false, false
	c.requests.BulkLimit = int(c.loop.engine.settings.Current().ProtoMaxBulkLen)
	limited := c.loop.engine.cfg.ClientRateLimit > 0
	c.input.received = c.input.consumed + uint64(len(in))
	off := 0
	for off < len(in) && !c.leaving {
		args, n, err := c.requests.Next(in[off:])
		if err != nil {
			if handleParseError(c, err, in[off:]) {
				continue
			}
			break
		}
		if n == 0 {
			c.checkRequestSize(len(in) - off)
			expectRequest(c, len(in)-off)
			break
		}
		if len(args) > 0 {
			frame := in[off : off+n]
			c.input.from, c.input.to = c.input.consumed+uint64(off), c.input.consumed+uint64(off+n)
			if !c.requests.Verbatim() {
				c.loop.scratch = resp.AppendRequest(c.loop.scratch[:0], args)
				frame = c.loop.scratch
			}
			if limited && c.overRate() || !c.dispatch(args, frame) {
				c.stall(len(in) - off)
				break
			}
			c.totals.Commands++
			c.isCheck = c.isCheck && continuesCheck(args)
			c.access.queryUnanswered = false
			c.reads.waitingSince = 0
			if c.lookup != nil { // the XREAD has been dispatched, so the lookup of the stream IDs for its "$" arguments is no longer needed
				c.lookup.release()
				c.lookup = nil
			}
			if limited {
				c.rate.tokens--
			}
		}
		if m := &c.loop.memory; n > readSize && !m.tight && n <= m.step {
			m.credit -= n // for the next request's buffer, as in memoryAudit.expect
			conn.Anticipate(n)
		}
		off += n
		c.totals.NetIn += uint64(n)
	}
	if c.pending > route.MinShare {
		measureShare(c, false)
	}
	if c.stalled || c.reserved != nil {
		reserveLookup(c, in[off:])
	}
	c.requests.Release(in)
	c.input.consumed += uint64(off)
	c.stopwatch.dispatched(c, off > 0)
	c.loop.memory.credit -= off // count the consumed request bytes against the event loop's memory budget; the budget is checked later, once the input buffer is freed
	if c.loop.engine.settings.Current().LimitsOutput {
		c.checkOutputLimit()
	}
	c.closeIfDone()
	if c.leaving {
		return len(in)
	}
	return off
}

// receive forwards b, which contains n replies from qc, to the client.
func (c *client) receive(qc *queueConn, b []byte, n int) {
	if len(b) >= directReply && takesDirectReplies(c) {
		c.conn.Forward(qc.nc, b)
		c.totals.NetOut += uint64(len(b))
		c.loop.memory.spend(len(b))
	} else if len(b) > 0 {
		c.write(b)
		if c.loop.engine.settings.Current().LimitsOutput {
			c.checkOutputLimit()
		}
	}
	if qc.native {
		c.reads.observe(qc.shard, qc.position)
	}
	c.share.NoteReplies(n, len(b))
	c.countAnswered(n)
}

// countAnswered removes n requests from the pending count, and resumes or closes the client if it was
// waiting for them.
func (c *client) countAnswered(n int) {
	if c.share.Answered(n) {
		c.share.Adjust(time.Since(c.loop.engine.clock.start))
	}
	c.pending -= n
	c.stopwatch.answered(c, n)
	if c.pending == 0 {
		if c.reads.waitsForMove {
			c.reads.noteWaitingMove(c.pinnedPool().shard, false)
		}
		nq := c.current
		c.current = nil
		if nq != nil && nq.owner == c {
			nq.ownerAnswered()
		}
	}
	c.closeIfDone()
	if c.completion != nil || c.stalled && (c.pending == 0 || c.pending < c.loop.engine.cfg.ClientMaxPipeline/2) {
		c.loop.wake(c)
	}
}

// suspend keeps the client's further requests in its input until proceed is called.
func (c *client) suspend() { c.awaitsAnswer = true }

// proceed undoes suspend. The requests are dispatched when the current event handler ends.
func (c *client) proceed() {
	c.awaitsAnswer = false
	c.loop.wake(c)
}

// resume continues to process the input of a stalled client.
func (c *client) resume() {
	c.willResume = false
	if c.router != nil {
		c.router.advance()
	}
	if c.completion != nil {
		c.tx.complete()
	}
	c.closeIfDone()
	if c.closed || !c.stalled {
		return
	}
	if c.conn.Paused() {
		c.conn.Resume()
	} else {
		c.conn.Redeliver()
	}
}

// write sends replies to the client.
func (c *client) write(b []byte) {
	if c.delayed != nil {
		c.loop.fence.release(c)
	}
	switch {
	case c.closed:
		return
	case c.completion != nil:
		c.completion.reply = append(c.completion.reply, b...)
	default:
		c.conn.Write(b)
		c.totals.NetOut += uint64(len(b))
	}
	c.loop.memory.spend(len(b))
}

// writeMessage sends an unsolicited message, such as a pub/sub message or an invalidation.
func (c *client) writeMessage(b []byte) {
	if c.leaving || c.loop.fence.intercept(c, b) {
		return
	}
	if c.completion != nil {
		c.completion.messages = append(c.completion.messages, b...)
		c.loop.memory.spend(len(b))
		return
	}
	c.write(b)
}

// reply sends a reply generated by the proxy, after all pending replies. It always returns true, so that
// handlers can return its result.
func (c *client) reply(b []byte) bool {
	if c.muted() {
		return true
	}
	if c.pending == 0 {
		c.write(b)
		return true
	}
	if c.router.isBusy() {
		c.router.reply(b)
		return true
	}
	c.enqueue(c.current, entry{client: c, kind: kindLocalReply, repliesLeft: 1, extra: &extra{reply: b}}, nil)
	return true
}

// stall suspends input processing, and stops reading from the socket once too much input is buffered.
// waiting is the number of unprocessed input bytes. A client in a blocking command is still read up to
// client-query-buffer-limit, because the application may have to finish its write before it can
// unblock that command from another connection.
func (c *client) stall(waiting int) {
	c.stalled = true
	if c.router != nil {
		c.router.waiting = waiting
	}
	if waiting <= int(c.loop.engine.cfg.ClientHighWater) && (waiting < readSize || !c.loop.memory.tight) {
		return
	}
	if c.current != nil && c.current.dedicated && c.current.fifo.hasBlocking() {
		c.checkRequestSize(waiting)
	} else {
		c.conn.Pause()
	}
}

// Closed implements netio.Session: the client has disconnected. Its unsent requests are dropped.
func (c *client) Closed(*netio.Conn, error) {
	c.closed = true
	c.stopwatch.finish(c, nil) // a client that gives up has waited too
	c.loop.meter.collect(c)
	c.loop.clients.Delete(c.id)
	c.loop.halfClosed.Delete(c)
	c.reads.noteWaitingMove(c.pinnedPool().shard, false)
	c.loop.engine.clients.Add(-1)
	c.loop.engine.floating.Remove(c.conn)
	c.queues.key.tracker.close()
	c.queues.sessions--
	if c.router.isBusy() {
		c.router.close()
	} else if nq := c.current; nq != nil && !nq.dedicated {
		if nq.fifo.forgetClient(c); nq.conn != nil {
			nq.conn.slow.update(nq.conn)
		}
		nq.settleSoon()
	}
	c.shared.leaveAll()
	c.shared = nil
	c.discardDedicated()
}
