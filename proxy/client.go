package proxy

import (
	"bytes"
	"holdfast/backend/command"
	"holdfast/backend/netio"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// client is one connection of an application, and its session.
//
// Data finds each request in the input, dispatch chooses where it goes, an upstream keeps it
// until its reply comes, and receive passes the reply on. All unanswered requests of a client
// are in one upstream at a time, so that upstream's order is the client's.
type client struct {
	loop     *loop
	conn     *netio.Conn
	requests resp.Requests
	session

	current   *upstream            // the upstream that has its unanswered requests; nil without any
	pending   int                  // how many requests are unanswered
	shared    *sharedSubscriptions // those that it has together with other clients (broadcast.go); nil without any
	dedicated *upstream            // the upstream that it keeps to itself beyond one request; nil without one

	stalled            bool            // it stopped in its input until the loop wakes it
	awaitsAnswer       bool            // its next requests depend on an answer that has not come
	completion         *execCompletion // the reply to its EXEC that the proxy is putting together; nil: there is none
	question           *question       // what a node is being asked for it; nil: nothing
	askedInVain        bool            // the present request goes on without the answer to a question
	mustLogIn          bool            // the master has just said that the default user needs a password
	permissionKnown    bool            // the master has just said whether the user may make the present request
	refusal            []byte          // the master's refusal of it; nil: it is allowed
	willResume         bool            // it is in loop.toResume
	awaitsReplica      bool            // it is in loop.awaitingReplica
	halfClosed         bool            // it has closed its sending side
	closed             bool
	moving             moving            // to another process (handover.go)
	monitors           bool              // it counts in masterSees.monitors
	waitsForMove       bool              // it counts in answered.waitingMoves
	overflowSince      uint32            // since when its next request does not fit into the hold; 0: it fits
	awaitsReplicaSince uint32            // since when its next read waits for a replica; 0: it does not
	lastReplica        int               // index in upstreams.replicas of the one that it used last
	lastWrite          uint32            // when it last wrote, coarse; 0: never
	token              protocol.Position // the newest state of the data that it has seen (reads.go)
	rate               rateLimit
	connectedAt        uint32
	overSoftLimitSince uint32           // since when its unsent output is past the soft limit; 0: it is not
	unblockedAt        uint32           // when a node was last asked to unblock it; 0: never
	lastActive         uint32           // when its last request came, coarse
	lastCommand        *command.Command // of its last readable request; nil: unknown, or there was none
}

// Data implements netio.Session: requests have come.
func (c *client) Data(conn *netio.Conn, in []byte) int {
	c.lastActive = c.loop.proxy.clock.coarse()
	c.loop.proxy.use.note(c.lastActive)
	c.stalled = false
	limited := c.loop.proxy.cfg.ClientRateLimit > 0
	off := 0
	for off < len(in) && !c.leaving {
		args, n, err := c.requests.Next(in[off:])
		if err != nil {
			c.protocolError(err)
			return len(in)
		}
		if n == 0 {
			c.checkRequestSize(len(in) - off)
			break
		}
		if len(args) > 0 {
			frame := in[off : off+n]
			if c.requests.Inline() {
				c.loop.scratch = resp.AppendRequest(c.loop.scratch[:0], args)
				frame = c.loop.scratch
			}
			if limited && c.overRate() || !c.dispatch(args, frame) {
				c.stall(len(in) - off)
				break
			}
			if limited {
				c.rate.tokens--
			}
		}
		off += n
	}
	c.requests.Release(in)
	if c.loop.proxy.limitsOutput {
		c.checkOutputLimit()
	}
	c.closeIfDone()
	return off
}

// dispatch passes one request on. It returns false, and has done nothing, when the request has
// to wait.
func (c *client) dispatch(args [][]byte, frame []byte) bool {
	if c.awaitsAnswer || c.completion != nil || c.pending >= c.loop.proxy.cfg.ClientMaxPipeline {
		return false
	}
	cmd := command.Lookup(args[0])
	if cmd != nil && cmd.Subs != nil {
		cmd = command.Find(args)
	}
	c.lastCommand = cmd
	k := classFor(cmd, args)
	if cmd == infoCommand && !c.inMulti && asksForConditions(args) {
		k = classSession
	}
	if !c.authenticated && !(cmd != nil && cmd.Has(command.NoAuth)) {
		if cmd != nil && !cmd.ArityOK(len(args)) {
			return c.reply(wrongArity(cmd))
		}
		urgent := k == classSession || k == classSessionControl
		if in, known := c.mayEnter(urgent); !known {
			return false
		} else if !in {
			return c.reply(errNoAuth)
		}
		c.askedInVain = c.askedInVain && urgent // serve needs to know
	}
	if c.shared != nil && k != classSubscribe && k != classSession && k != classSessionControl && c.onlySubscriber() {
		return c.reply(onlySubscribersCommands(args))
	}
	if answer := c.answerForGroup(cmd); answer != nil && k != classSession && cmd.ArityOK(len(args)) {
		return c.askGroup(cmd, answer, args, frame)
	}
	switch route(k, c.situation()) {
	case toProxy:
		return c.serve(cmd, args)
	case toTransaction:
		return c.queue(cmd, args, frame)
	case notPassedOn:
		if cmd != nil && cmd.Parent != nil {
			return c.reply(notThroughProxy(bytes.Join(args[:2], []byte(" "))))
		}
		return c.reply(notThroughProxy(args[0]))
	case toMaster:
		return c.send(c.upstreams.master, cmd, k, c.keysOf(cmd, args), frame)
	case toReplica:
		return c.read(cmd, args, frame)
	case toDedicated:
		return c.sendDedicated(cmd, k, args, frame)
	}
	return false
}

// read queues a read that a replica may answer. It follows the session's unanswered reads to
// their replica, or waits for their replies if that replica may not answer this one.
func (c *client) read(cmd *command.Command, args [][]byte, frame []byte) bool {
	keys := c.keysOf(cmd, args)
	needs := c.needs(keys, cmd, args)
	u := c.current
	if u != nil && !u.mayAnswer(c, needs, c.loop.proxy.policy == readReplica) {
		return false
	} else if u == nil {
		u = c.upstreams.chooseReader(c, needs)
	}
	if u == nil {
		return c.awaitReplica()
	}
	c.awaitsReplicaSince = 0
	return c.send(u, cmd, classRead, keys, frame)
}

func (c *client) situation() situation {
	s := situation{inMulti: c.inMulti, hasDedicated: c.dedicated != nil, policy: c.loop.proxy.policy}
	if c.current != nil {
		s.unansweredAt = c.current.target()
	}
	if s.policy != readMaster && c.loop.proxy.masterSees.everything(c.loop.proxy) {
		s.policy = readMaster
	}
	return s
}

// send queues a request in an upstream.
func (c *client) send(u *upstream, cmd *command.Command, k class, keys keySlot, frame []byte) bool {
	if c.current != nil {
		u = c.current
	}
	if !u.ready() {
		if ok, expired := c.fitsHold(u); expired {
			c.loop.stats.unavailable++
			return c.reply(u.unavailableReply())
		} else if !ok {
			return false
		}
	}
	e := entry{client: c, cmd: cmd, repliesLeft: 1, kind: kindWrite, keys: keys, noReply: c.muted()}
	if changesNothing(k) {
		e.kind = kindRead
	} else {
		c.lastWrite = c.loop.proxy.clock.coarse()
	}
	e.extra = c.loop.proxy.noticeFor(cmd, k, frame)
	c.countRequest(u, k)
	c.enqueue(u, e, frame)
	return true
}

// enqueue adds an entry of this client to an upstream.
func (c *client) enqueue(u *upstream, e entry, frame []byte) {
	c.current = u
	c.pending++
	u.push(e, frame)
}

// receive takes n replies, whose bytes are in b.
func (c *client) receive(uc *upstreamConn, b []byte, n int) {
	if len(b) > 0 {
		c.write(b)
		if c.loop.proxy.limitsOutput {
			c.checkOutputLimit()
		}
	}
	if uc.native && c.token.Before(uc.position) {
		c.token = uc.position
	}
	c.countAnswered(n)
}

// countAnswered notes that n requests have had their replies.
func (c *client) countAnswered(n int) {
	if c.pending -= n; c.pending == 0 {
		c.noteWaitingMove(false)
		u := c.current
		c.current = nil
		if u != nil && u.owner == c && c.dedicated != u {
			u.release()
		}
	}
	c.closeIfDone()
	if c.completion != nil || c.stalled && (c.pending == 0 || c.pending < c.loop.proxy.cfg.ClientMaxPipeline/2) {
		c.loop.wake(c)
	}
}

// resume goes on in the input where the client has stopped.
func (c *client) resume() {
	c.willResume = false
	if c.completion != nil {
		c.completeExec()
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
	switch {
	case c.closed:
	case c.completion != nil:
		c.completion.reply = append(c.completion.reply, b...)
	default:
		c.conn.SetBuf(append(c.conn.Buf(), b...))
	}
}

// writeMessage sends the client what it has not just asked for.
func (c *client) writeMessage(b []byte) {
	if c.completion != nil {
		c.completion.messages = append(c.completion.messages, b...)
		return
	}
	c.write(b)
}

// reply answers a request of this session here. The answer leaves after the replies that are
// still to come. It always returns true, for the convenience of its callers.
func (c *client) reply(b []byte) bool {
	if c.muted() {
		return true
	}
	if c.pending == 0 {
		c.write(b)
		return true
	}
	c.enqueue(c.current, entry{client: c, kind: kindLocalReply, repliesLeft: 1, extra: &extra{reply: b}}, nil)
	return true
}

// stall notes that the client has stopped in its input. If it sends on and on, it is not read
// from until it can go on. But while a command blocks for it, only another client may be able to
// end that, and the application may have to finish this write first. So it is read from then, up
// to client-query-buffer-limit.
func (c *client) stall(waiting int) {
	c.stalled = true
	if waiting <= int(c.loop.proxy.cfg.ClientHighWater) {
		return
	}
	if c.current != nil && c.current.dedicated && c.current.queue.hasBlocking() {
		c.checkRequestSize(waiting)
	} else {
		c.conn.Pause()
	}
}

// Closed implements netio.Session: the client has left. Its unsent requests are dropped.
func (c *client) Closed(*netio.Conn, error) {
	c.closed = true
	delete(c.loop.clients, c.id)
	delete(c.loop.halfClosed, c)
	c.noteWaitingMove(false)
	c.loop.proxy.clients.Add(-1)
	c.upstreams.sessions--
	if u := c.current; u != nil && !u.dedicated {
		u.queue.forgetClient(c)
		u.settleSoon()
	}
	c.leaveBroadcasts()
	c.discardDedicated()
}
