package engine

import (
	"maps"
	"slices"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/nodeconn"
)

// maxOwnSubscribers is how many subscribers per event loop get their own connection to the master, so
// that PUBLISH and PUBSUB NUMSUB count each of them. That does not scale: each subscriber uses one of
// the node's maxclients, one file descriptor on the node and two in the proxy. Further subscribers of
// the same user therefore share a connection, called a broadcast, and PUBLISH counts them as one. The
// rules:
//
//  1. Every SUBSCRIBE goes to the node, even if the shared connection already has the channel. The
//     node checks the user's permission, and the client gets the messages that follow the reply.
//  2. The shared connection unsubscribes from a channel when the channel's last subscriber does.
//  3. After a lost connection, either all subscriptions are restored or the clients are closed
//     (pubsub_restore.go).
const maxOwnSubscribers = 1000

// broadcast fans out the messages of one shared connection to its subscribers.
type broadcast struct {
	u         *upstream
	audiences [3]map[string]*audience // the subscribers of each channel or pattern, indexed by subKind
	hub       *hub                    // in a cluster, coordinates this connection with those to other shards; otherwise nil
}

// audience is the set of clients subscribed to one channel or pattern.
type audience struct {
	wanted  int // number of clients that are subscribed or have a SUBSCRIBE pending
	clients map[*client]struct{}
}

// sharedSubscriptions maps each of a client's channels and patterns to the shared connection that
// delivers its messages. It is indexed by subKind.
type sharedSubscriptions [3]map[string]*broadcast

func (s *sharedSubscriptions) count() int {
	if s == nil {
		return 0
	}
	return len(s[channels]) + len(s[patterns]) + len(s[shardChannels])
}

// countOf returns the subscription count to report in the reply to a subscribe or unsubscribe command
// of the given kind. Shard channels are counted separately from channels and patterns.
func (s *sharedSubscriptions) countOf(kind subKind) int {
	if kind == shardChannels {
		return len(s[shardChannels])
	}
	return len(s[channels]) + len(s[patterns])
}

// orNil returns nil if there is no subscription.
func (s *sharedSubscriptions) orNil() *sharedSubscriptions {
	if s.count() == 0 {
		return nil
	}
	return s
}

// broadcastFor returns the shared subscriber connection for a session that uses the given upstream
// set. The session keeps the connection that it already uses, so that its messages stay in order. If
// it has since logged in as another user, it gets that user's connection, so that the node checks the
// right permissions.
func (s *sharedSubscriptions) broadcastFor(set *upstreamSet) *broadcast {
	if b := s.broadcastOfUser(set.key.cred); b != nil {
		return b
	}
	return set.to(set.loop.anyShard()).sharedBroadcast()
}

// broadcastOfUser returns the broadcast of a subscription that was made as the given user, or nil. s may be nil.
func (s *sharedSubscriptions) broadcastOfUser(cred nodeconn.Credentials) *broadcast {
	if s == nil {
		return nil
	}
	for _, names := range s {
		for _, b := range names {
			if b.u.set.key.cred.UserName() == cred.UserName() {
				return b
			}
		}
	}
	return nil
}

// sharedBroadcast returns the pool's shared subscriber connection, creating it if necessary.
func (s *upstreamPool) sharedBroadcast() *broadcast {
	if s.broadcast == nil {
		u := s.newUpstream()
		s.broadcast = &broadcast{u: u}
		u.broadcast = s.broadcast
	}
	return s.broadcast
}

// any reports whether anybody is subscribed.
func (b *broadcast) any() bool {
	return b != nil && len(b.audiences[channels])+len(b.audiences[patterns])+len(b.audiences[shardChannels]) > 0
}

// subscribeShared handles a command of the SUBSCRIBE family for a client that shares a connection to
// the master with other subscribers.
func (c *client) subscribeShared(cmd *command.Command, args [][]byte) bool {
	if c.pending > 0 {
		return false
	}
	if c.shared == nil {
		c.shared = new(sharedSubscriptions)
	}
	defer func() { c.shared = c.shared.orNil() }()
	what := subscribeKinds[cmd.Name]
	if what.add {
		return c.joinBroadcast(cmd, what.kind, args)
	}
	if refusal, known := c.access.mayUnsubscribe(c.shared.broadcastFor(c.upstreams), what.kind); !known {
		return false
	} else if refusal != nil {
		return c.reply(refusal)
	}
	return c.unsubscribeShared(cmd, what.kind, args)
}

// joinBroadcast sends the client's SUBSCRIBE on a shared subscriber connection. The client starts to
// receive a channel's messages when the node has confirmed that channel.
func (c *client) joinBroadcast(cmd *command.Command, kind subKind, args [][]byte) bool {
	b, count := c.shared.broadcastFor(c.upstreams), c.shared.countOf(kind)
	if ok, expired := c.fitsHold(b.u); expired {
		return c.reply(b.u.unavailableReply())
	} else if !ok {
		return false
	}
	if c.shared[kind] == nil {
		c.shared[kind] = make(map[string]*broadcast)
	}
	fresh := make(map[string]bool) // the channels or patterns that are new for this client; true once the node has confirmed the subscription
	for _, a := range args[1:] {
		name := string(a)
		if _, has := c.shared[kind][name]; !has {
			fresh[name] = false
			c.shared[kind][name] = b
			b.audience(kind, name).wanted++
		}
	}
	refused := func() {
		for name, answered := range fresh {
			if !answered && !c.closed {
				c.shared.leave(c, kind, name)
			}
		}
		c.shared = c.shared.orNil()
	}
	replies, muted := int32(len(args)-1), c.muted()
	x := &extra{replies: replies, onFail: refused, onReply: func(frame []byte) ([]byte, bool) {
		if frame[0] == '-' { // the user lacks the permission to subscribe
			refused()
			return nil, muted
		}
		v, err := resp.Parse(frame)
		if err != nil || len(v.Elems) < 2 || c.closed {
			return nil, false
		}
		name := v.Elems[1].Text
		if answered, isFresh := fresh[name]; isFresh && !answered {
			fresh[name] = true
			count++
			b.audience(kind, name).clients[c] = struct{}{}
		} else if b.audiences[kind][name] == nil { // the client already gets this channel on another user's shared connection
			b.unsubscribe(kind, name)
		}
		return c.subscriptionReply(cmd, &name, count), true
	}}
	c.enqueue(b.u, entry{client: c, cmd: cmd, repliesLeft: replies, kind: kindRead, extra: x}, resp.AppendRequest(nil, args))
	return true
}

// unsubscribeShared removes the client's shared subscriptions. The proxy generates the replies itself.
func (c *client) unsubscribeShared(cmd *command.Command, kind subKind, args [][]byte) bool {
	var names []string
	for _, a := range args[1:] {
		names = append(names, string(a))
	}
	c.muted() // use up a pending CLIENT REPLY SKIP, although unsubscribe confirmations are never suppressed
	c.write(c.shared.leaveNamed(c, cmd, kind, names))
	return true
}

// leaveNamed ends the named subscriptions of a client, or all of the kind if there are no names. It returns
// the confirmations.
func (s *sharedSubscriptions) leaveNamed(member *client, cmd *command.Command, kind subKind, names []string) (out []byte) {
	if len(names) == 0 {
		names = slices.Sorted(maps.Keys(s[kind]))
	}
	if len(names) == 0 {
		return member.subscriptionReply(cmd, nil, s.countOf(kind))
	}
	for _, name := range names {
		s.leave(member, kind, name)
		out = append(out, member.subscriptionReply(cmd, &name, s.countOf(kind))...)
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

// leave ends one subscription of the client.
func (s *sharedSubscriptions) leave(member *client, kind subKind, name string) {
	b := s[kind][name]
	if b == nil {
		return
	}
	delete(s[kind], name)
	delete(b.audiences[kind][name].clients, member)
	b.release(kind, name)
}

// release counts one subscriber less for a channel or pattern, and unsubscribes after the last one.
func (b *broadcast) release(kind subKind, name string) {
	a := b.audiences[kind][name]
	if a.wanted--; a.wanted == 0 {
		delete(b.audiences[kind], name)
		b.unsubscribe(kind, name)
	}
}

func (b *broadcast) unsubscribe(kind subKind, name string) {
	if b.hub != nil {
		b.hub.unsubscribe(topic{kind, name})
		return
	}
	b.u.push(entry{repliesLeft: 1, kind: kindOwn}, resp.AppendCommand(nil, unsubscribeWords[kind], name))
}

// leaveAll ends all shared subscriptions of the client.
func (s *sharedSubscriptions) leaveAll(member *client) {
	if s == nil {
		return
	}
	for kind, set := range s {
		for name := range set {
			s.leave(member, subKind(kind), name)
		}
	}
}

func (b *broadcast) audience(kind subKind, name string) *audience {
	a := b.audiences[kind][name]
	if a == nil {
		if b.audiences[kind] == nil {
			b.audiences[kind] = make(map[string]*audience)
		}
		a = &audience{clients: make(map[*client]struct{})}
		b.audiences[kind][name] = a
	}
	return a
}

// takeMessage handles a frame from the connection. It returns false if the frame is the reply to a request.
func (b *broadcast) takeMessage(frame []byte) bool {
	if b.hub != nil {
		return b.hub.takeMessage(b, frame)
	}
	return b.deliver(frame)
}

// deliver forwards a pub/sub message to the clients subscribed to its channel or pattern. It
// returns false if frame is not a message.
func (b *broadcast) deliver(frame []byte) bool {
	if frame[0] != '>' && frame[0] != '*' {
		return false
	}
	kind := channels
	word, name := firstBulks(frame)
	switch string(word) {
	case "message":
	case "pmessage":
		kind = patterns
	case "smessage":
		kind = shardChannels
	default:
		return false
	}
	a := b.audiences[kind][string(name)] // the string conversion in a map lookup does not allocate
	if a == nil {
		return true
	}
	for c := range a.clients {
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
