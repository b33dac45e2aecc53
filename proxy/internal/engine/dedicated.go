package engine

import (
	"cmp"
	"slices"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/route"
)

// Commands that change the state of their connection need a dedicated one that no other client uses:
// blocking commands until they return, WATCH until EXEC, and subscriptions, MONITOR and tracking for as
// long as they are active. Unused dedicated connections are pooled.

// sendDedicated queues a request on a dedicated connection.
func (c *client) sendDedicated(pool *queuePool, cmd *command.Command, k route.Class, args [][]byte, frame []byte) bool {
	if cmd != nil && !cmd.ArityOK(len(args)) {
		return c.reply(wrongArity(cmd))
	}
	switch k {
	case route.Subscribe:
		return c.subscribe(cmd, args)
	case route.Monitor:
		return c.monitor(frame)
	case route.Tracking:
		if cmd.Full == "client|no-touch" {
			return c.noTouch(args)
		}
		return (&trackingChange{client: c}).serveDedicated(args)
	case route.Block:
		if c.wait.handles(pool.shard, cmd) && !c.onlySubscriber() { // the master refuses a subscriber's WAIT
			return c.wait.serve(cmd, args)
		}
		return c.sendBlocking(pool, cmd, args, frame)
	}
	nq := c.ownQueue()
	e := entry{repliesLeft: 1, cmd: cmd, kind: kindWrite, keys: pool.keysOf(cmd, args)}
	if k.Repeatable() {
		e.kind = kindRead
	}
	e.extra = c.loop.engine.noticeFor(cmd, k, frame)
	if k == route.Caching {
		e.extra = nq.tracking().observe(cmd)
	} else if k == route.Scan && nq.shard.term != 0 {
		e.extra = tagCursorOfShard(nq.shard, frame)
	}
	return nq.pushForOwner(e, frame)
}

// pushForOwner queues e, a request of the client that owns the dedicated node queue nq. It returns false if the request
// has to wait because too many requests are already waiting for a master.
func (nq *nodeQueue) pushForOwner(e entry, frame []byte) bool {
	c := nq.owner
	if e.kind != kindRead && c.tx.guard.Incomplete() { // rule 2 in rewatch.go
		return false
	}
	if ok, expired := c.fitsHold(nq); !ok {
		return expired && c.replyUnavailable(nq)
	}
	e.client, e.noReply = c, c.muted()
	if e.kind != kindRead {
		c.reads.lastWrite = c.loop.engine.clock.coarse()
	}
	c.loop.stats.countRequest(nq, route.MasterRead)
	c.enqueue(nq, e, frame)
	return true
}

// claim ensures that the client has a dedicated node queue. If the limit on dedicated connections is reached, claim
// sends the client an error and returns false.
func (c *client) claim() bool {
	if c.dedicated == nil {
		var refusal []byte
		if c.dedicated, refusal = c.pinnedPool().takeDedicated(c); refusal != nil {
			refuse(c, c.lastCommand, refusal)
		}
	}
	return c.dedicated != nil
}

// giveBackDedicated returns the client's dedicated node queue to the pool, unless WATCH, subscriptions or similar
// connection state still need it. If requests are pending, the node queue is returned after their last reply.
func (c *client) giveBackDedicated() {
	nq := c.dedicated
	if nq == nil || c.tx.watching() || nq.mirror.any() {
		return
	}
	c.dedicated = nil
	if c.current != nq {
		nq.release()
	}
}

// takeDedicated reserves an idle or new node connection for the exclusive use of the client owner. It
// returns an error reply if the limit on dedicated connections has been reached.
func (s *queuePool) takeDedicated(owner *client) (_ *nodeQueue, refusal []byte) {
	if nq := s.takeIdle(); nq != nil {
		nq.owner = owner
		return nq, nil
	}
	if why := s.loop.makeRoomForDedicated(); why != "" {
		return nil, appendError("ERR too many dedicated connections: see " + why)
	}
	return s.newDedicated(owner), nil
}

// release puts a dedicated node queue into the idle pool for another client. It closes the queue instead if it cannot
// be reused or the pool is full.
func (nq *nodeQueue) release() {
	nq.owner = nil
	if nq.closed || !nq.ready() || nq.singleUse || nq.pool.isFull() {
		nq.discard()
		return
	}
	nq.endMessages()
	nq.pool.addIdle(nq)
}

// discard closes nq, a node connection that serves one client at a time, and removes it from its pool.
func (nq *nodeQueue) discard() {
	if nq.closed {
		return
	}
	nq.close()
	nq.endMessages()
	nq.loop.countDedicated(-1)
	nq.pool.dedicated = without(nq.pool.dedicated, nq)
}

// join moves nq to the set s after nq's connection has changed its protocol, user or database. A set holds the node
// connections that share those three settings. The move ensures that nq keeps the new settings when it reconnects or is
// reused by another client.
func (nq *nodeQueue) join(s *queueSet) {
	if nq.conn != nil {
		nq.conn.nc.Unbundle() // the bundle ends with its pool and its user
	}
	nq.pool.dedicated = without(nq.pool.dedicated, nq)
	nq.set, nq.pool = s, s.to(nq.shard)
	nq.pool.dedicated = append(nq.pool.dedicated, nq)
}

func without(all []*nodeQueue, nq *nodeQueue) []*nodeQueue {
	return slices.DeleteFunc(all, func(x *nodeQueue) bool { return x == nq })
}

// discardDedicated closes the dedicated node queue of a client that is leaving. This also cancels any blocking command
// that the client has pending.
func (c *client) discardDedicated() {
	c.noteMonitor(false)
	c.lookup.release()
	c.reserved.release()
	if c.dedicated != nil {
		c.dedicated.discard()
		c.dedicated = nil
	}
	if nq := c.current; nq != nil && nq.dedicated && !nq.closed {
		nq.discard()
	}
	c.current = nil
}

// sendBlocking queues a command that may block at the master of a pool. It returns false if the request has to wait, as
// it does until the client's previous blocking command has returned.
func (c *client) sendBlocking(pool *queuePool, cmd *command.Command, args [][]byte, frame []byte) bool {
	switch {
	case c.halfClosed:
		c.closeWhenAnswered()
		return true
	case c.current != nil && c.current.fifo.hasBlocking():
		return false
	}
	nq, refusal := c.blockingQueue(pool)
	if nq == nil {
		return c.reply(refusal)
	}
	e := entry{repliesLeft: 1, cmd: cmd, kind: kindBlocking, keys: pool.keysOf(cmd, args), extra: &extra{issuedAt: c.loop.engine.clock.now()}}
	if q := c.lookup; q != nil {
		frame, e.extra.issuedAt = q.request(args), q.began
	}
	done := nq.pushForOwner(e, frame)
	if c.current == nq {
		c.reads.noteWaitingMove(nq.shard, mayMoveElements(cmd))
	} else if c.dedicated != nq { // the request was not queued, because too many requests are already waiting for a master
		nq.discard()
	}
	return done
}

// blockingQueue returns the dedicated node queue for a blocking command, or the error that the client gets instead.
func (c *client) blockingQueue(pool *queuePool) (_ *nodeQueue, refusal []byte) {
	switch {
	case c.lookup.expired():
		c.loop.stats.Unavailable++
		return nil, pool.master.unavailableReply()
	case c.lookup != nil && c.lookup.overtaken.Load():
		return nil, errLookupOvertaken
	case c.dedicated != nil && c.dedicated.shard == pool.shard:
		return c.dedicated, nil
	case c.current != nil:
		return c.current, nil
	}
	return pool.takeDedicated(c)
}

// mirror returns the state of the client's dedicated connection. It may be nil.
func (c *client) mirror() *mirror {
	if c.dedicated == nil {
		return nil
	}
	return c.dedicated.mirror
}

// subscriptionCount is how many channels and patterns the session is subscribed to.
func (c *client) subscriptionCount() int { return c.mirror().count() + c.shared.count() }

// onlySubscriber reports whether the session speaks RESP2 and is subscribed, so that it may send
// only a few commands.
func (c *client) onlySubscriber() bool {
	return (c.dedicated != nil || c.shared != nil) && c.proto() == 2 && c.subscriptionCount() > 0
}

func (c *client) kindName() string {
	if c.subscriptionCount() > 0 {
		return "pubsub"
	}
	return "normal"
}

// redirection returns the target of the client's CLIENT TRACKING REDIRECT, or nil if tracking is off
// or not redirected.
func (c *client) redirection() *redirection {
	if s := trackingState(c); s != nil {
		return s.redirect
	}
	return nil
}

// settingChanged returns the reply hook for CLIENT NO-TOUCH or CLIENT TRACKING in a transaction.
func (c *client) settingChanged(cmd *command.Command, args [][]byte) func([]byte) ([]byte, bool) {
	on, request := is(args[2], "on"), resp.AppendRequest(nil, args)
	return observe(func(reply []byte) { c.dedicated.noteSetting(cmd, request, on, nil, reply) })
}

// ownQueue returns the node queue that only this client uses: either the one that it keeps between requests, or the one
// that runs its blocking command. It returns nil if there is neither.
func (c *client) ownQueue() *nodeQueue {
	return cmp.Or(c.dedicated, c.current)
}
