package engine

import (
	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/route"
	"holdfast/proxy/internal/subscriber"
)

// subscribe queues a command of the SUBSCRIBE family. Each channel gets its own reply, so the number
// of replies is known. UNSUBSCRIBE without arguments is sent with explicit channel names, because if
// it were resent on a new connection it would find no subscriptions. CLIENT REPLY OFF suppresses only
// errors, since the confirmations count as pub/sub messages.
func (c *client) subscribe(cmd *command.Command, args [][]byte) bool {
	shares := c.shared != nil
	if !shares && c.dedicated == nil {
		room := &c.loop.anyShard().room
		if ready, answered := room.await(c); !ready {
			return answered
		}
		shares = !room.admit()
	}
	if shares {
		return c.shared.orNew(c).change(cmd, args)
	}
	if c.pendingOutside(c.dedicated) || len(args) == 1 && c.current.changesSubscriptions() || c.pending > 0 && !c.current.endsWithSubscribe() {
		return false
	}
	if !c.claim() {
		return true
	}
	m, what := c.dedicated.beginChange(), subscriber.Changes[cmd.Name]
	if len(args) == 1 {
		args = append(args[:1:1], sortedNames(m.topics[what.Kind].Keys)...)
	}
	want, muted, awaited := int32(max(1, len(args)-1)), c.muted(), c.dedicated.awaitNewSubscriber()
	x := &extra{replies: want, onReply: func(frame []byte) ([]byte, bool) {
		awaited.end()
		if _, name := firstBulks(frame); name != nil {
			m.topics.Apply(what, string(name))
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

// monitor makes the client's connection a monitor once the master has agreed. As in Redis, a second MONITOR
// has no reply.
func (c *client) monitor(frame []byte) bool {
	if c.pending > 0 {
		return false
	}
	if !c.monitors {
		announceMonitor(c, frame)
	}
	return true
}

// takeMessage forwards a message or a subscription confirmation. It returns false for any other frame.
func (nq *nodeQueue) takeMessage(frame []byte) bool {
	if frame[0] == '*' && nq.awaitsArray() {
		return false
	}
	switch frame[0] {
	case '>', '*':
		switch word, _ := firstBulks(frame); string(word) {
		case "message", "pmessage", "smessage":
			nq.countMessage(frame)
			nq.deliverMessage(frame)
			return true
		case "invalidate":
			sendInvalidation(nq.owner, nq.mirror.tracking.redirect, frame)
			return true
		case "subscribe", "psubscribe", "ssubscribe", "unsubscribe", "punsubscribe", "sunsubscribe":
			if nq.fifo.inFlight() > 0 {
				nq.conn.deliverReply(frame)
			} else {
				nq.deliverMessage(frame)
			}
			return true
		}
	case '+':
		if nq.mirror.Monitoring && len(frame) > 1 && frame[1] >= '0' && frame[1] <= '9' {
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
	if nq.set.key.Proto == 3 {
		return true
	}
	if nq.mirror.count() > 0 || nq.fifo.inFlight() == 0 {
		return false
	}
	cmd := nq.fifo.peek().cmd
	return cmd != nil && cmd != pingCommand && route.ClassOf(cmd) != route.Subscribe
}

func (nq *nodeQueue) deliverMessage(frame []byte) {
	if c := nq.owner; c != nil {
		c.writeMessage(frame)
		c.checkOutputLimit()
	}
}
