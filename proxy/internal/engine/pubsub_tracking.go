package engine

import (
	"bytes"
	"context"
	"slices"
	"sync/atomic"

	"holdfast/backend/command"
	"holdfast/backend/resp"
)

// With CLIENT TRACKING, a node remembers per connection which keys were read, so outside a cluster a tracking
// client uses one dedicated connection to the master for all its commands. With REDIRECT, another client
// receives the invalidations. The proxy implements the redirection itself, without telling the nodes,
// so that neither client is affected when the other's connection moves to a new master.

// redirection is the target of CLIENT TRACKING REDIRECT.
type redirection struct {
	id     int64
	target *client // the target client, which may belong to another event loop
	broken bool    // the target has disconnected
}

// trackingChange is a CLIENT TRACKING that is in progress.
type trackingChange struct {
	client   *client
	on       bool
	words    []string     // the request for the nodes
	to       *redirection // nil without REDIRECT
	targetAt int          // the index of the REDIRECT target's ID in words
}

// parse reads the request. The results are those of client.screen.
func (x *trackingChange) parse(args [][]byte) (pass, done bool) {
	c := x.client
	if x.on, x.words, x.targetAt = is(args[2], "on"), copyArgs(args), redirectArgument(args); x.targetAt < 0 {
		return true, false
	}
	id, okay := integer(args[x.targetAt])
	switch {
	case !okay:
		return false, c.reply(appendError("ERR value is not an integer or out of range"))
	case c.loop.mayBeInOtherProcess(id):
		c.loop.io.After(arrivalRetry, func() { c.loop.wake(c) })
		return false, false
	}
	x.to = &redirection{id: id}
	return true, false
}

// dropRedirect removes REDIRECT from the request for the nodes.
func (x *trackingChange) dropRedirect() {
	if x.to != nil {
		x.words = slices.Delete(x.words, x.targetAt-1, x.targetAt+1)
	}
}

// serveDedicated handles the request outside a cluster. It returns false if the request has to wait.
func (x *trackingChange) serveDedicated(args [][]byte) bool {
	c := x.client
	if c.pendingOutside(c.dedicated) {
		return false
	}
	switch pass, done := x.parse(args); {
	case !pass:
		return done
	case x.to == nil:
	case c.pending > 0: // an earlier prerequisite could fail during the search for the target
		return false
	case c.pinnedPool().shard.masterIsNative(), c.loop.engine.source.GroupID() != "": // the master, even one not reached yet, is a Holdfast node: given REDIRECT 0, it sends invalidations on this connection even in RESP2
		x.words[x.targetAt] = "0"
	case !c.access.queryUnanswered && !c.queues.anyMaster().ready(): // connect first, to learn whether the master is a Holdfast node
		c.ask(c.queues.anyMaster(), true, func([]byte) {}, "PING")
		return false
	case c.proto() == 3:
		x.dropRedirect()
	default:
		return refuse(c, trackingCommand, appendError("ERR CLIENT TRACKING with REDIRECT needs RESP3, because the master is not a Holdfast node"))
	}
	return x.findTarget(x.send)
}

// redirectArgument returns the index of the client ID in CLIENT TRACKING, or -1 if there is no REDIRECT.
func redirectArgument(args [][]byte) int {
	for i := 3; i+1 < len(args); i++ {
		if is(args[i], "redirect") {
			return i + 1
		} else if is(args[i], "prefix") {
			i++
		}
	}
	return -1
}

// findTarget looks for the REDIRECT target, if there is one, on all loops, and then calls apply.
func (x *trackingChange) findTarget(apply func()) bool {
	if x.to == nil {
		apply()
		return true
	}
	var found atomic.Pointer[client]
	c, id := x.client, x.to.id
	find := func(l *loop) int {
		if to := l.clients.Get(id); to != nil {
			to.isRedirectTarget = true
			found.Store(to)
		}
		return 0
	}
	finish := func() {
		c.proceed()
		switch x.to.target = found.Load(); {
		case c.closed:
		case x.to.target == nil:
			c.reply(appendError("ERR The client ID you want redirect to does not exist"))
		default:
			apply()
		}
	}
	c.suspend()
	c.loop.engine.tasks.Go(func(context.Context) {
		c.loop.engine.sumLoops(find)
		c.loop.io.Post(finish)
	})
	return true
}

// send queues the request on the client's dedicated connection.
func (x *trackingChange) send() {
	x.client.sendSetting(trackingCommand, resp.AppendCommand(nil, x.words...), x.on, x.to)
}

// invalidation is the prefix of a RESP3 invalidation message. The list of invalidated keys follows it.
var invalidation = []byte(">2\r\n$10\r\ninvalidate\r\n")

// invalidateAll is the frame that invalidates every key.
var invalidateAll = append(bytes.Clone(invalidation), "_\r\n"...)

// flushCache tells a tracking client to forget all keys, because invalidations may be missing.
func (nq *nodeQueue) flushCache() {
	if m := nq.mirror; m != nil && m.tracking.flush(nq.set.key.Proto) {
		sendInvalidation(nq.owner, m.tracking.redirect, invalidateAll)
	}
}

// flushOnce calls flushCache once for a connection on which tracking has been restored.
func (nq *nodeQueue) flushOnce() {
	if nq.mirror != nil && nq.mirror.tracking.stopWaiting() {
		nq.flushCache()
	}
}

// endCaching cancels a CLIENT CACHING that is pending on the node. CLIENT CACHING applies only to the
// next command. If the proxy answers that command (cmd) itself, the node would wrongly apply the
// setting to a later read. So endCaching sends the node a PING in place of cmd.
func (nq *nodeQueue) endCaching(cmd *command.Command) {
	m, q := nq.mirror, &nq.fifo
	if forwarded := q.len() > 0 && q.last().cmd == cmd; m != nil && m.tracking.cancelCaching(cmd) && !forwarded {
		nq.push(ownEntry(1, nil, func() { m.tracking.noteCaching(pingCommand, nil) }).as(pingCommand), pingRequest)
	}
}

// sendInvalidation forwards an invalidation message to the tracking client, or to that client's
// REDIRECT target.
func sendInvalidation(c *client, r *redirection, frame []byte) {
	switch {
	case c == nil || !bytes.HasPrefix(frame, invalidation):
	case r == nil && c.proto() == 3:
		c.writeMessage(frame)
		c.checkOutputLimit()
	case r == nil: // drop the message: a RESP2 client gets invalidations only through REDIRECT
	case r.target.loop == c.loop:
		if !r.deliver(frame[len(invalidation):]) {
			r.breaks(c)
		}
	default:
		keys := bytes.Clone(frame[len(invalidation):])
		r.target.loop.io.Post(func() {
			if !r.deliver(keys) {
				c.loop.io.Post(func() { r.breaks(c) })
			}
		})
	}
}

// breaks notifies the tracking client that its REDIRECT target has disconnected.
func (r *redirection) breaks(c *client) {
	r.broken = true
	if c.proto() == 3 {
		c.writeMessage(resp.AppendInt(resp.AppendBulkString(resp.AppendPush(nil, 3, 2), "tracking-redir-broken"), r.id))
	}
}

// deliver sends an invalidation to the target, on the target's event loop. In RESP2 only a subscriber can
// receive it. It returns false if the target has disconnected.
func (r *redirection) deliver(keys []byte) bool {
	c := r.target
	if c.closed || c.leaving {
		return false
	}
	if keys[0] != '*' { // null invalidates all keys
		keys = resp.AppendNull(nil, c.proto())
	}
	switch {
	case c.proto() == 3:
		c.writeMessage(append(bytes.Clone(invalidation), keys...))
	case c.subscriptionCount() > 0:
		head := resp.AppendBulkString(resp.AppendArray(nil, 3), "message")
		c.writeMessage(append(resp.AppendBulkString(head, "__redis__:invalidate"), keys...))
	}
	c.checkOutputLimit()
	return true
}

// describe rewrites the node's reply to CLIENT GETREDIR or CLIENT TRACKINGINFO to show the REDIRECT
// target, which only the proxy knows.
func (r *redirection) describe(frame []byte) (instead []byte, replace bool) {
	if frame[0] == ':' {
		return resp.AppendInt(nil, r.id), true
	}
	v, err := resp.Parse(frame)
	if err != nil || len(v.Elems) != 6 {
		return nil, false
	}
	proto := 2
	if frame[0] == '%' {
		proto = 3
	}
	return r.trackingInfo(proto, v.Elems[1].Strings(), v.Elems[5].Strings()), true
}

// trackingInfo returns the reply to CLIENT TRACKINGINFO.
func (r *redirection) trackingInfo(proto int, flags, prefixes []string) []byte {
	if r.broken {
		flags = append(flags, "broken_redirect")
	}
	b := resp.AppendBulkString(resp.AppendMap(nil, proto, 3), "flags")
	b = resp.AppendSet(b, proto, len(flags))
	for _, f := range flags {
		b = resp.AppendBulkString(b, f)
	}
	b = resp.AppendInt(resp.AppendBulkString(b, "redirect"), r.id)
	return resp.AppendCommand(resp.AppendBulkString(b, "prefixes"), prefixes...)
}

var (
	trackingCommand = command.Named("client|tracking")
	cachingCommand  = command.Named("client|caching")
)

// noTouch handles CLIENT NO-TOUCH. While it is on, the client uses a dedicated connection to the
// master, on which commands do not update the LRU/LFU data of their keys.
func (c *client) noTouch(args [][]byte) bool {
	on, off := is(args[2], "on"), is(args[2], "off")
	if !on && (!off || c.dedicated == nil) { // the argument is invalid, or NO-TOUCH is already off, so the proxy replies itself
		switch refusal, known := c.access.checkPermission(noTouchCommand, args); {
		case !known:
			return false
		case refusal != nil:
			return c.reply(refusal)
		case !off:
			return c.reply(errSyntax)
		}
		return c.reply(ok)
	}
	if c.pendingOutside(c.dedicated) {
		return false
	}
	c.sendSetting(noTouchCommand, resp.AppendRequest(nil, args), on, nil)
	return true
}

var noTouchCommand = command.Named("client|no-touch")
