package engine

import (
	"bytes"
	"slices"
	"strings"
	"sync/atomic"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/route"
)

// With CLIENT TRACKING, a node remembers per connection which keys were read, so a tracking client
// uses one dedicated connection to the master for all its commands. With REDIRECT, another client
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
	case c.pinnedPool().shard.masterIsNative(), c.loop.engine.source.GroupID() != "": // the master, even one not reached yet, is a Holdfast node: given REDIRECT 0, it sends invalidations on this connection even in RESP2
		x.words[x.targetAt] = "0"
	case c.pending == 0 && !c.access.queryUnanswered && !c.queues.anyMaster().ready(): // connect first, to learn whether the master is a Holdfast node
		c.ask(c.queues.anyMaster(), true, func([]byte) {}, "PING")
		return false
	case c.proto() == 3:
		x.dropRedirect()
	default:
		return c.reply(appendError("ERR CLIENT TRACKING with REDIRECT needs RESP3, because the master is not a Holdfast node"))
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
	find := func(l *loop) []string {
		if to := l.clients[id]; to != nil {
			to.isRedirectTarget = true
			found.Store(to)
		}
		return nil
	}
	return c.askLoops(find, func([]string) {
		switch x.to.target = found.Load(); {
		case c.closed:
		case x.to.target == nil:
			c.reply(appendError("ERR The client ID you want redirect to does not exist"))
		default:
			apply()
		}
	})
}

// send queues the request on the client's dedicated connection.
func (x *trackingChange) send() {
	if !x.client.claim() {
		return
	}
	nq, request := x.client.dedicated, resp.AppendCommand(nil, x.words...)
	nq.singleUse = nq.singleUse || x.on
	s := nq.beginChange()
	nq.sendSetting(trackingCommand, request, func(reply []byte) { s.noteTracking(x.on, request, x.to, reply) })
}

// sendSetting queues a request that changes a setting of this dedicated connection, on behalf of the
// client that owns it. The callback note is called with the reply before the reply is forwarded.
func (nq *nodeQueue) sendSetting(cmd *command.Command, request []byte, note func(reply []byte)) {
	c := nq.owner
	x := &extra{onReply: func(reply []byte) ([]byte, bool) {
		note(reply)
		return nil, false
	}}
	c.loop.stats.countRequest(nq, route.MasterRead)
	c.enqueue(nq, entry{client: c, cmd: cmd, repliesLeft: 1, kind: kindRead, extra: x, noReply: c.muted()}, request)
}

// invalidation is the prefix of a RESP3 invalidation message. The list of invalidated keys follows it.
var invalidation = []byte(">2\r\n$10\r\ninvalidate\r\n")

// invalidateAll is the frame that invalidates every key.
var invalidateAll = append(bytes.Clone(invalidation), "_\r\n"...)

func (nq *nodeQueue) deliverInvalidation(frame []byte) {
	sendInvalidation(nq.owner, nq.subscriptions.redirect, frame)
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
	b = resp.AppendArray(resp.AppendBulkString(b, "prefixes"), len(prefixes))
	for _, p := range prefixes {
		b = resp.AppendBulkString(b, p)
	}
	return b
}

// The proxy mirrors a connection's tracking state so that it can restore it at the next master.

var (
	trackingCommand = command.Named("client|tracking")
	cachingCommand  = command.Named("client|caching")
)

// trackingMode is a parsed CLIENT TRACKING ON that a node has accepted.
type trackingMode struct {
	options  []string // the arguments other than PREFIX, such as BCAST, in upper case
	prefixes []string
}

// parseTrackingMode parses an encoded CLIENT TRACKING ON request. It returns the zero trackingMode if
// request is nil.
func parseTrackingMode(request []byte) (m trackingMode) {
	v, _ := resp.Parse(request)
	words := v.Strings()
	for i := 3; i < len(words); i++ {
		if strings.EqualFold(words[i], "prefix") && i+1 < len(words) {
			i++
			m.prefixes = append(m.prefixes, words[i])
		} else {
			m.options = append(m.options, upper(words[i]))
		}
	}
	return m
}

func (m trackingMode) has(option string) bool { return slices.Contains(m.options, option) }

func (m trackingMode) request() []byte {
	words := append([]string{"CLIENT", "TRACKING", "ON"}, m.options...)
	for _, p := range m.prefixes {
		words = append(words, "PREFIX", p)
	}
	return resp.AppendCommand(nil, words...)
}

// noteTracking records the result of a CLIENT TRACKING. As in Redis, options replace earlier ones and
// prefixes add up.
func (s *subscriptions) noteTracking(on bool, request []byte, to *redirection, reply []byte) {
	switch {
	case reply[0] == '-':
	case on:
		m := parseTrackingMode(request)
		s.tracksAll = s.tracksAll || m.has("BCAST") && len(m.prefixes) == 0
		m.prefixes = append(m.prefixes, parseTrackingMode(s.tracking).prefixes...)
		slices.Sort(m.prefixes)
		m.prefixes = slices.Compact(m.prefixes)
		s.tracking, s.redirect = m.request(), to
	default:
		s.tracking, s.redirect, s.tracksAll, s.caching = nil, nil, false, false
	}
}

// trackingRequests returns the CLIENT TRACKING requests that restore the tracking mode on a new
// connection. BCAST for all keys (the empty prefix) needs a separate request, because a node rejects a
// request with overlapping prefixes.
func (s *subscriptions) trackingRequests() [][]byte {
	if s.tracking == nil {
		return nil
	}
	if m := parseTrackingMode(s.tracking); s.tracksAll && len(m.prefixes) > 0 {
		return [][]byte{s.tracking, trackingMode{options: m.options}.request()}
	}
	return [][]byte{s.tracking}
}

// cachingRequest returns the CLIENT CACHING that applies to the next command, or nil.
func (s *subscriptions) cachingRequest() []byte {
	switch m := parseTrackingMode(s.tracking); {
	case s.caching && m.has("OPTIN"):
		return resp.AppendCommand(nil, "CLIENT", "CACHING", "YES")
	case s.caching && m.has("OPTOUT"):
		return resp.AppendCommand(nil, "CLIENT", "CACHING", "NO")
	}
	return nil
}

// keepsCaching reports whether CLIENT CACHING still applies after a command, as it does after any
// subcommand of CLIENT.
func keepsCaching(cmd *command.Command) bool {
	return cmd != nil && cmd.Parent == cachingCommand.Parent
}

// noteCaching updates s.caching after cmd has been answered: a successful CLIENT CACHING sets it, and
// the next command other than CLIENT clears it.
func (s *subscriptions) noteCaching(cmd *command.Command, reply []byte) {
	s.caching = s.caching && keepsCaching(cmd) || cmd == cachingCommand && reply[0] == '+'
}

// endCaching cancels a CLIENT CACHING that is pending on the node. CLIENT CACHING applies only to the
// next command. If the proxy answers that command (cmd) itself, the node would wrongly apply the
// setting to a later read. So endCaching sends the node a PING in place of cmd.
func (nq *nodeQueue) endCaching(cmd *command.Command) {
	s, q := nq.subscriptions, &nq.fifo
	if s == nil || !s.cachingSent || keepsCaching(cmd) {
		return
	}
	s.cachingSent = false
	if forwarded := q.len() > 0 && q.last().cmd == cmd; !forwarded {
		nq.push(ownEntry(1, nil, func() { s.caching = false }).as(pingCommand), pingRequest)
	}
}

// observe returns a hook that puts the REDIRECT target into the reply to CLIENT GETREDIR or CLIENT
// TRACKINGINFO. For CLIENT CACHING it only records that the command was sent, and returns nil. It also
// returns nil if s is nil.
func (s *subscriptions) observe(cmd *command.Command) *extra {
	switch {
	case s == nil:
		return nil
	case cmd == cachingCommand:
		s.cachingSent = true
		return nil
	}
	return &extra{onReply: func(frame []byte) ([]byte, bool) {
		if s.redirect == nil {
			return nil, false
		}
		return s.redirect.describe(frame)
	}}
}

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
	switch {
	case c.pendingOutside(c.dedicated):
		return false
	case !c.claim():
		return true
	}
	s := c.dedicated.beginChange()
	c.dedicated.sendSetting(noTouchCommand, resp.AppendRequest(nil, args), func(reply []byte) { s.noteNoTouch(on, reply) })
	return true
}

// noteNoTouch records the result of CLIENT NO-TOUCH.
func (s *subscriptions) noteNoTouch(on bool, reply []byte) {
	if reply[0] != '-' {
		s.noTouch = on
	}
}

var noTouchCommand = command.Named("client|no-touch")

var noTouchRequest = resp.AppendCommand(nil, "CLIENT", "NO-TOUCH", "ON")
