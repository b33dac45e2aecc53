package engine

import (
	"bytes"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/route"
)

// subscriptions mirrors the pub/sub, MONITOR and tracking state of a dedicated connection, so that it can
// be restored on another one. It changes only when the node confirms a request.
type subscriptions struct {
	sets        [3]map[string]struct{} // the subscribed channels and patterns, indexed by subKind
	monitoring  bool                   // the connection is in MONITOR mode
	tracking    []byte                 // a CLIENT TRACKING ON request with the current options and prefixes; nil if tracking is off
	noTouch     bool                   // CLIENT NO-TOUCH is on
	redirect    *redirection           // the REDIRECT target of invalidations; nil if the client receives them itself
	tracksAll   bool                   // CLIENT TRACKING BCAST was enabled without a prefix, so it covers all keys even if prefixes were added
	caching     bool                   // CLIENT CACHING applies to the next command
	cachingSent bool                   // CLIENT CACHING was sent, possibly not yet confirmed
	flushOwed   bool                   // the client still has to be told to flush its client-side cache; the message was postponed because the connection uses RESP2
	changing    bool                   // a request that may change these fields is still unanswered
}

type subKind int

const (
	channels subKind = iota
	patterns
	shardChannels
)

var subscribeWords = [3]string{"SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE"}

var unsubscribeWords = [3]string{"UNSUBSCRIBE", "PUNSUBSCRIBE", "SUNSUBSCRIBE"}

// subscribeKinds reports what each command of the SUBSCRIBE family does.
var subscribeKinds = map[string]struct {
	kind subKind
	add  bool
}{
	"subscribe": {channels, true}, "psubscribe": {patterns, true}, "ssubscribe": {shardChannels, true},
	"unsubscribe": {channels, false}, "punsubscribe": {patterns, false}, "sunsubscribe": {shardChannels, false},
}

// takesMessages prepares a client's dedicated node connection to receive data other than replies, such
// as pub/sub messages.
func (nq *nodeQueue) takesMessages() {
	if nq.subscriptions == nil {
		nq.subscriptions = &subscriptions{}
		nq.loop.ownSubscribers++
	}
}

// endMessages discards the node queue's subscription state and stops counting it as a subscriber connection.
func (nq *nodeQueue) endMessages() {
	if nq.subscriptions != nil {
		nq.subscriptions = nil
		nq.loop.ownSubscribers--
	}
}

// any reports whether the client needs a node connection of its own: it has subscriptions, MONITOR,
// tracking or NO-TOUCH, or a request that may change them is unanswered.
func (s *subscriptions) any() bool {
	return s != nil && (s.changing || s.count() > 0 || s.monitoring || s.tracking != nil || s.noTouch)
}

func (s *subscriptions) count() int {
	if s == nil {
		return 0
	}
	return len(s.sets[channels]) + len(s.sets[patterns]) + len(s.sets[shardChannels])
}

// change adds or removes a subscription, and reports whether the set has changed.
func (s *subscriptions) change(kind subKind, add bool, name string) bool {
	set := s.sets[kind]
	_, has := set[name]
	switch {
	case !add:
		delete(set, name)
	case set == nil:
		s.sets[kind] = map[string]struct{}{name: {}}
	default:
		set[name] = struct{}{}
	}
	return has != add
}

// subscribe queues a command of the SUBSCRIBE family. Each channel gets its own reply, so the number
// of replies is known. UNSUBSCRIBE without arguments is sent with explicit channel names, because if
// it were resent on a new connection it would find no subscriptions. CLIENT REPLY OFF suppresses only
// errors, since the confirmations count as pub/sub messages.
func (c *client) subscribe(cmd *command.Command, args [][]byte) bool {
	if c.sharesSubscriptions(c.loop.ownSubscribers) {
		return c.shared.orNew(c).change(cmd, args)
	}
	if c.pendingOutside(c.dedicated) || len(args) == 1 && c.current.changesSubscriptions() || c.pending > 0 && !c.current.endsWithSubscribe() {
		return false
	}
	if !c.claim() {
		return true
	}
	s, what := c.dedicated.beginChange(), subscribeKinds[cmd.Name]
	if len(args) == 1 {
		args = append(args[:1:1], sortedNames(s.sets[what.kind])...)
	}
	want, muted, awaited := int32(max(1, len(args)-1)), c.muted(), c.dedicated.awaitNewSubscriber()
	x := &extra{replies: want, onReply: func(frame []byte) ([]byte, bool) {
		awaited.end()
		if _, name := firstBulks(frame); name != nil {
			s.change(what.kind, what.add, string(name))
		}
		return nil, muted && frame[0] == '-'
	}}
	c.enqueue(c.dedicated, entry{client: c, cmd: cmd, repliesLeft: want, kind: kindRead, extra: x}, resp.AppendRequest(nil, args))
	return true
}

// endsWithSubscribe reports whether the last request in nq is of the SUBSCRIBE family. Such a request waits for the
// replies to all other requests of its client. A node may refuse one of those and still subscribe, and the confirmation
// and the messages would then overtake the reply to the resent request.
func (nq *nodeQueue) endsWithSubscribe() bool {
	return nq.fifo.len() > 0 && specOf(nq.fifo.last().cmd).class == route.Subscribe
}

// beginChange marks the subscriptions as changing and returns them. Call it before queuing a request that may change
// them. The client then keeps its dedicated node connection nq at least until all its requests are answered.
func (nq *nodeQueue) beginChange() *subscriptions {
	nq.takesMessages()
	nq.subscriptions.changing = true
	return nq.subscriptions
}

// changesSubscriptions reports whether unanswered requests in nq may change a client's subscriptions. nq may be nil.
// Replies that the proxy generates itself can depend on the subscriptions, so they have to wait in that case.
func (nq *nodeQueue) changesSubscriptions() bool {
	return nq != nil && nq.subscriptions != nil && nq.subscriptions.changing
}

// ownerAnswered is called when the client that owns this dedicated node queue has received all its replies. It releases
// the node queue if the client no longer needs it.
func (nq *nodeQueue) ownerAnswered() {
	if s := nq.subscriptions; s != nil && s.flushOwed {
		nq.flushCache()
	}
	switch c := nq.owner; {
	case c.dedicated != nq:
		nq.release()
	case nq.changesSubscriptions():
		nq.subscriptions.changing = false
		c.giveBackDedicated()
	}
}

// monitor makes the client's connection a monitor once the master has agreed. As in Redis, a second MONITOR
// has no reply.
func (c *client) monitor(frame []byte) bool {
	if c.pending > 0 {
		return false
	}
	if c.monitors || !c.claim() {
		return true
	}
	nq := c.dedicated
	s := nq.beginChange()
	nq.sendSetting(c.lastCommand, frame, func(reply []byte) {
		if reply[0] != '-' {
			nq.singleUse, s.monitoring = true, true
			c.noteMonitor(true)
		}
	})
	return true
}

// takeMessage forwards a message or a subscription confirmation. It returns false for any other frame.
func (s *subscriptions) takeMessage(qc *queueConn, frame []byte) bool {
	nq := qc.nodeQueue
	if frame[0] == '*' && nq.awaitsArray() {
		return false
	}
	switch frame[0] {
	case '>', '*':
		name := firstBulk(frame)
		switch string(name) {
		case "message", "pmessage", "smessage":
			nq.bookmark.count(frame)
			nq.deliverMessage(frame)
			return true
		case "invalidate":
			nq.deliverInvalidation(frame)
			return true
		case "subscribe", "psubscribe", "ssubscribe", "unsubscribe", "punsubscribe", "sunsubscribe":
			if nq.fifo.inFlight() > 0 {
				qc.deliverReply(frame)
			} else {
				nq.deliverMessage(frame)
			}
			return true
		}
	case '+':
		if s.monitoring && len(frame) > 1 && frame[1] >= '0' && frame[1] <= '9' {
			nq.deliverMessage(frame)
			return true
		}
	}
	return false
}

// awaitsArray reports whether an array that arrives now is the reply to a command, even if it looks
// like a pub/sub message. This is always so in RESP3, where messages are push frames. In RESP2 it is
// never so while the connection is subscribed, because a subscriber may run only the SUBSCRIBE family
// and PING.
func (nq *nodeQueue) awaitsArray() bool {
	if nq.set.key.proto == 3 {
		return true
	}
	if nq.subscriptions.count() > 0 {
		return false
	}
	cmd := nq.fifo.peekCommand()
	return cmd != nil && cmd != pingCommand && route.ClassOf(cmd) != route.Subscribe
}

func (nq *nodeQueue) deliverMessage(frame []byte) {
	if c := nq.owner; c != nil {
		c.writeMessage(frame)
		c.checkOutputLimit()
	}
}

// firstBulk returns the first element of an aggregate if that is a bulk string.
func firstBulk(frame []byte) []byte {
	_, rest := cutLine(frame)
	size, rest := cutLine(rest)
	if len(size) == 0 || size[0] != '$' {
		return nil
	}
	end := bytes.IndexByte(rest, '\r')
	if end < 0 {
		return nil
	}
	return rest[:end]
}

// firstBulks returns the first two elements of an aggregate if both are bulk strings.
func firstBulks(frame []byte) (first, second []byte) {
	_, rest := cutLine(frame)
	first, rest = cutBulk(rest)
	second, _ = cutBulk(rest)
	return first, second
}

// cutBulk returns the contents of the bulk string at the start of b, and the bytes after it. Both are
// nil if b does not begin with a complete bulk string.
func cutBulk(b []byte) (text, rest []byte) {
	size, rest := cutLine(b)
	if len(size) == 0 || size[0] != '$' {
		return nil, nil
	}
	n, okay := integer(size[1:])
	if !okay || n < 0 || int(n)+2 > len(rest) {
		return nil, nil
	}
	return rest[:n], rest[n+2:]
}
