package engine

import (
	"slices"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/route"
)

// Commands that change the state of their connection need a dedicated one that no other client uses:
// blocking commands until they return, WATCH until EXEC, and subscriptions, MONITOR and tracking for as
// long as they are active. Unused dedicated connections are pooled.

// sendDedicated queues a request on a dedicated connection.
func (c *client) sendDedicated(pool *upstreamPool, cmd *command.Command, k route.Class, args [][]byte, frame []byte) bool {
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
		if c.wait.handles(pool.shard, cmd) && !c.onlySubscriber(c.proto()) { // the master refuses a subscriber's WAIT
			return c.wait.serve(cmd, args)
		}
		return blockingRequest{c, pool, cmd, args, frame}.send()
	}
	u := c.dedicated
	if u == nil { // use the connection of the client's pending blocking command
		u = c.current
	}
	e := entry{repliesLeft: 1, cmd: cmd, kind: kindWrite, keys: pool.keysOf(cmd, args)}
	if k.Repeatable() {
		e.kind = kindRead
	}
	e.extra = c.loop.engine.noticeFor(cmd, k, frame)
	if k == route.Caching {
		e.extra = u.subscriptions.observe(cmd)
	} else if k == route.Scan && u.shard.term != 0 {
		e.extra = tagCursorOfShard(u.shard, frame)
	}
	return u.pushForOwner(e, frame)
}

// pushForOwner queues e, a request of the client that owns the dedicated upstream u. It returns false if
// the request has to wait because too many requests are already waiting for a master.
func (u *upstream) pushForOwner(e entry, frame []byte) bool {
	c := u.owner
	if ok, expired := c.fitsHold(u); expired {
		c.loop.stats.Unavailable++
		return c.reply(u.unavailableReply())
	} else if !ok {
		return false
	}
	e.client, e.noReply = c, c.muted()
	if e.kind != kindRead {
		c.reads.lastWrite = c.loop.engine.clock.coarse()
	}
	c.loop.stats.countRequest(u, route.MasterRead)
	c.enqueue(u, e, frame)
	return true
}

// claim ensures that the client has a dedicated upstream, which is a connection to the master that no
// other client uses. If the limit on dedicated connections is reached, claim sends the client an error
// and returns false.
func (c *client) claim() bool {
	if c.dedicated == nil {
		var refusal []byte
		if c.dedicated, refusal = c.pinnedPool().takeDedicated(c); refusal != nil {
			c.reply(refusal)
		}
	}
	return c.dedicated != nil
}

// giveBackDedicated returns the client's dedicated upstream to the pool, unless WATCH, subscriptions
// or similar connection state still need it. If requests are pending, the upstream is returned after
// their last reply.
func (r *remoteState) giveBackDedicated() {
	u := r.dedicated
	if u == nil || u.owner.tx.watching || u.subscriptions.any() {
		return
	}
	r.dedicated = nil
	if u.owner.current != u {
		u.release()
	}
}

// takeDedicated reserves an idle or new node connection for the exclusive use of the client owner. It
// returns an error reply if the limit on dedicated connections has been reached.
func (s *upstreamPool) takeDedicated(owner *client) (_ *upstream, refusal []byte) {
	for len(s.idle) > 0 {
		u := s.idle[len(s.idle)-1]
		s.idle = s.idle[:len(s.idle)-1]
		if !u.closed && u.ready() {
			u.owner = owner
			return u, nil
		}
		u.discard()
	}
	if why := s.loop.whyNoMoreDedicated(); why != "" {
		return nil, appendError("ERR too many dedicated connections: see " + why)
	}
	return s.newDedicated(owner), nil
}

// whyNoMoreDedicated returns the name of the limit that forbids another dedicated (single-client)
// connection to a node, or "" if no limit has been reached.
func (l *loop) whyNoMoreDedicated() string {
	switch eng := l.engine; {
	case eng.cfg.DedicatedMax > 0 && l.dedicated >= eng.cfg.DedicatedMax:
		return "dedicated-max"
	case eng.settings.Current().DedicatedLimit > 0 && eng.dedicated.Load() >= eng.settings.Current().DedicatedLimit:
		return "ulimit -n"
	}
	return ""
}

func (l *loop) countDedicated(more int) {
	l.dedicated += more
	l.engine.dedicated.Add(int64(more))
}

// release puts a dedicated upstream into the idle pool for another client. It closes the upstream
// instead if it cannot be reused or the pool is full.
func (u *upstream) release() {
	u.owner = nil
	if u.closed || !u.ready() || u.singleUse || len(u.pool.idle) >= u.loop.engine.cfg.DedicatedIdle {
		u.discard()
		return
	}
	u.endMessages()
	u.idleSince = u.loop.engine.clock.coarse()
	u.pool.idle = append(u.pool.idle, u)
}

// discard closes u, a node connection that serves one client at a time, and removes it from its pool.
func (u *upstream) discard() {
	if u.closed {
		return
	}
	u.close()
	u.endMessages()
	u.loop.countDedicated(-1)
	u.pool.dedicated = without(u.pool.dedicated, u)
}

// join moves u to the set s after u's connection has changed its protocol, user or database. A set
// holds the node connections that share those three settings. The move ensures that u keeps the new
// settings when it reconnects or is reused by another client.
func (u *upstream) join(s *upstreamSet) {
	u.pool.dedicated = without(u.pool.dedicated, u)
	u.set, u.pool = s, s.to(u.shard)
	u.pool.dedicated = append(u.pool.dedicated, u)
}

func without(all []*upstream, u *upstream) []*upstream {
	return slices.DeleteFunc(all, func(x *upstream) bool { return x == u })
}

// discardDedicated closes the dedicated upstream of a client that is leaving. This also cancels any
// blocking command that the client has pending.
func (c *client) discardDedicated() {
	c.noteMonitor(false)
	c.lookup.release()
	c.reserved.release()
	if c.dedicated != nil {
		c.dedicated.discard()
		c.dedicated = nil
	}
	if u := c.current; u != nil && u.dedicated && !u.closed {
		u.discard()
	}
	c.current = nil
}

// loseWatch records that the dedicated connection is gone, and with it the client's WATCH.
func (t *transaction) loseWatch() {
	if t.watching {
		t.watchLost = true
	}
}

// blockingRequest is a client's command that may block at the master of a pool. If the connection is lost
// before the command has changed anything, the command is resent with the remainder of its timeout
// (lostconn.go).
type blockingRequest struct {
	client *client
	pool   *upstreamPool
	cmd    *command.Command
	args   [][]byte
	frame  []byte
}

// send queues the request. It returns false if the request has to wait, as it does until the client's
// previous blocking command has returned.
func (b blockingRequest) send() bool {
	c := b.client
	switch {
	case c.halfClosed:
		c.closeWhenAnswered()
		return true
	case c.current != nil && c.current.queue.hasBlocking():
		return false
	}
	u, refusal := b.upstream()
	if u == nil {
		return c.reply(refusal)
	}
	e := entry{repliesLeft: 1, cmd: b.cmd, kind: kindBlocking, keys: b.pool.keysOf(b.cmd, b.args), extra: &extra{issuedAt: c.loop.engine.clock.now()}}
	if q := c.lookup; q != nil {
		b.frame, e.extra.issuedAt = q.request(b.args), q.began
	}
	done := u.pushForOwner(e, b.frame)
	if c.current == u {
		c.reads.noteWaitingMove(u.shard, mayMoveElements(b.cmd))
	} else if c.dedicated != u { // the request was not queued, because too many requests are already waiting for a master
		u.discard()
	}
	return done
}

// upstream returns the dedicated upstream for the request, or the error that the client gets instead.
func (b blockingRequest) upstream() (_ *upstream, refusal []byte) {
	switch c := b.client; {
	case c.lookup.expired():
		c.loop.stats.Unavailable++
		return nil, b.pool.master.unavailableReply()
	case c.lookup != nil && c.lookup.overtaken.Load():
		return nil, errLookupOvertaken
	case c.dedicated != nil && c.dedicated.shard == b.pool.shard:
		return c.dedicated, nil
	case c.current != nil:
		return c.current, nil
	}
	return b.pool.takeDedicated(b.client)
}

// remoteState refers to the client's state that lives on connections to nodes: subscriptions, tracking,
// MONITOR and WATCH.
type remoteState struct {
	dedicated *upstream            // the node connection reserved for this client between requests; nil if none
	shared    *sharedSubscriptions // subscriptions on shared connections; nil if none
}

// subscriptions returns the session's subscriptions; nil without a dedicated connection.
func (r *remoteState) subscriptions() *subscriptions {
	if r.dedicated == nil {
		return nil
	}
	return r.dedicated.subscriptions
}

// subscriptionCount is how many channels and patterns the session is subscribed to.
func (r *remoteState) subscriptionCount() int { return r.subscriptions().count() + r.shared.count() }

// onlySubscriber reports whether the session speaks RESP2 and is subscribed, so that it may send
// only a few commands.
func (r *remoteState) onlySubscriber(proto int) bool {
	return (r.dedicated != nil || r.shared != nil) && proto == 2 && r.subscriptionCount() > 0
}

// sharesSubscriptions reports whether the client subscribes through a connection that is shared with
// other subscribers (a broadcast), rather than through a dedicated connection.
func (r *remoteState) sharesSubscriptions(ownSubscribers int) bool {
	return r.shared != nil || r.dedicated == nil && ownSubscribers >= maxOwnSubscribers
}

func (r *remoteState) kindName() string {
	if r.subscriptionCount() > 0 {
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

func (r *remoteState) trackingChanged(cmd *command.Command, args [][]byte) func([]byte) ([]byte, bool) {
	on, request := is(args[2], "on"), resp.AppendRequest(nil, args)
	return func(reply []byte) ([]byte, bool) {
		if cmd == noTouchCommand {
			r.subscriptions().noteNoTouch(on, reply)
		} else {
			r.dedicated.singleUse = r.dedicated.singleUse || on
			r.subscriptions().noteTracking(on, request, nil, reply)
		}
		return nil, false
	}
}
