package engine

import (
	"slices"

	"holdfast/backend/command"
	"holdfast/backend/dense"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/subscriber"
)

type topic = subscriber.Topic

// audience is the set of clients subscribed to one topic.
type audience struct {
	wanted  int // number of clients that are subscribed or have a SUBSCRIBE pending
	clients dense.Set[*client]
}

// audiences lists topics with their subscribers.
type audiences = subscriber.Table[*audience]

// deliver forwards a pub/sub message to the clients subscribed to its channel or pattern. It
// returns false if frame is not a message.
func (h *hub) deliver(frame []byte) bool {
	if frame[0] != '>' && frame[0] != '*' {
		return false
	}
	kind := subscriber.Channels
	word, name := firstBulks(frame)
	switch string(word) {
	case "message":
	case "pmessage":
		kind = subscriber.Patterns
	case "smessage":
		kind = subscriber.ShardChannels
	default:
		return false
	}
	a := h.topics[kind].Get(dense.View(name))
	if a == nil {
		return true
	}
	for c := range a.clients.All {
		first := byte('*') // a message differs between RESP2 and RESP3 only in its first byte
		if c.proto() == 3 {
			first = '>'
		}
		frame[0] = first
		c.writeMessage(frame)
		c.checkOutputLimit()
	}
	return true
}

// broadcast is a hub's connection to one master, also called a feed. It follows a failover of its shard by
// itself (pubsub_restore.go).
type broadcast struct {
	nq        *nodeQueue
	hub       *hub // nil only while the connection arrives from the previous process
	audiences      // those of the hub's topics that the master has been asked for

	hasLeftovers bool // the master has refused to end a topic, so only closing the connection ends it
}

// sharedBroadcast returns the pool's subscriber connection, creating it if necessary.
func (s *queuePool) sharedBroadcast() *broadcast {
	if s.broadcast == nil {
		nq := s.newNodeQueue()
		s.broadcast = &broadcast{nq: nq}
		nq.broadcast = s.broadcast
	}
	return s.broadcast
}

// any reports whether anybody is subscribed. b may be nil.
func (b *broadcast) any() bool { return b != nil && b.Len() > 0 }

// unsubscribe ends a topic at the master.
//
// A master that loses a slot sends a notice that looks exactly like the reply to SUNSUBSCRIBE. If the
// notice crosses the request, there seem to be two replies. So a PING follows, to mark their end.
func (b *broadcast) unsubscribe(t topic) {
	b.Remove(t)
	answered := func(reply []byte) { b.hasLeftovers = b.hasLeftovers || reply[0] == '-' }
	e, request := ownEntry(1, answered, nil), resp.AppendCommand(nil, t.Kind.Unsubscribe(), t.Name)
	if t.Kind == subscriber.ShardChannels && b.hub.view != nil {
		e.repliesLeft, e.extra, request = 2, &extra{replies: 2, lastOnly: true}, append(request, pingRequest...)
	}
	b.nq.push(e, request)
}

// takeMessage handles a frame from the connection. It returns false if the frame is the reply to a request.
func (b *broadcast) takeMessage(frame []byte) bool {
	if b.hub.view != nil {
		return b.hub.withholds(b, frame) || b.hub.deliver(frame)
	}
	if b.hub.deliver(frame) {
		b.nq.countMessage(frame)
		return true
	}
	if word, name := firstBulks(frame); name != nil && (frame[0] == '>' || frame[0] == '*') {
		if change, is := subscriber.Changes[string(word)]; is {
			b.nq.restorer.Confirm(change, string(name))
		}
	}
	return false
}

// close closes the connection, and abandons the requests in its queue.
func (b *broadcast) close() {
	abandoned := b.nq.fifo
	b.nq.close()
	b.nq.pool.broadcast, b.audiences = nil, audiences{}
	abandoned.each(func(e *entry, _ []byte, _ bool) { e.giveUpOwn() })
}

// sharedSubscriptions holds the subscriptions that a client has at hubs.
type sharedSubscriptions struct {
	client *client
	names  subscriber.Table[*hub] // the hub that delivers each topic

	afterChange func() // lets a reload stop the client between two pipelined commands of the SUBSCRIBE family; usually nil
}

// orNew returns s, or an empty record for the client if s is nil.
func (s *sharedSubscriptions) orNew(member *client) *sharedSubscriptions {
	if s == nil {
		return &sharedSubscriptions{client: member}
	}
	return s
}

// orNil returns nil if there is no subscription.
func (s *sharedSubscriptions) orNil() *sharedSubscriptions {
	if s.count() == 0 {
		return nil
	}
	return s
}

// topics returns the client's topics. s may be nil.
func (s *sharedSubscriptions) topics() *subscriber.Table[*hub] {
	if s == nil {
		return new(subscriber.Table[*hub])
	}
	return &s.names
}

func (s *sharedSubscriptions) count() int { return s.topics().Len() }

// countOf returns the subscription count to report in the reply to a subscribe or unsubscribe command
// of the given kind. Shard channels are counted separately from channels and patterns.
func (s *sharedSubscriptions) countOf(kind subscriber.Kind) int {
	if kind == subscriber.ShardChannels {
		return s.names[subscriber.ShardChannels].Len()
	}
	return s.names[subscriber.Channels].Len() + s.names[subscriber.Patterns].Len()
}

// nextHub returns the hub for the client's subscription to t. The client keeps its hub, and so the order
// of its messages, unless that hub is logged in as another user: the master has to check the right
// permissions.
func (s *sharedSubscriptions) nextHub(t topic) *hub {
	c := s.client
	for _, h := range s.topics().All {
		if h.set.key.cred.UserName() == c.queues.key.cred.UserName() {
			return h
		}
	}
	if v := c.loop.cluster; v != nil {
		return v.subscriberSet(&c.session, mainShard(t, c.loop.anyShard())).hub()
	}
	return c.queues.hub()
}

// join makes h deliver a topic to the client, unless a hub does so already.
func (s *sharedSubscriptions) join(h *hub, t topic) {
	if !s.names.Has(t) {
		s.names.Put(t, h)
		h.want(t).clients.Add(s.client)
	}
}

// leave ends one subscription.
func (s *sharedSubscriptions) leave(t topic) {
	if h := s.names.Of(t); h != nil {
		s.names.Remove(t)
		h.topics.Of(t).clients.Delete(s.client)
		h.release(t)
	}
}

// leaveAll ends all subscriptions. s may be nil.
func (s *sharedSubscriptions) leaveAll() {
	for t := range s.topics().All {
		s.leave(t)
	}
}

// leaveNamed ends the named subscriptions, or all of the kind if there are no names. It returns the
// confirmations.
func (s *sharedSubscriptions) leaveNamed(cmd *command.Command, kind subscriber.Kind, names []string) (out []byte) {
	if len(names) == 0 {
		names = slices.Sorted(s.names[kind].Keys)
	}
	if len(names) == 0 {
		return s.client.subscriptionReply(cmd, nil, s.countOf(kind))
	}
	for _, name := range names {
		s.leave(kind.Named(name))
		out = append(out, s.client.subscriptionReply(cmd, &name, s.countOf(kind))...)
	}
	return out
}

// subscriptionReply builds the confirmation for one channel or pattern of a command of the SUBSCRIBE
// family.
func (s *session) subscriptionReply(cmd *command.Command, name *string, count int) []byte {
	b := resp.AppendBulkString(resp.AppendPush(nil, s.proto(), 3), cmd.Name)
	if name == nil {
		b = resp.AppendNull(b, s.proto())
	} else {
		b = resp.AppendBulkString(b, *name)
	}
	return resp.AppendInt(b, int64(count))
}

// needsItsConnection reports whether the client must be closed if a reload cannot move its hub's connection, as from
// or to the second release. It would miss messages. s may be nil.
func (s *sharedSubscriptions) needsItsConnection() bool {
	return s != nil && s.client.loop.anyShard().isGroup()
}
