package engine

import (
	"bytes"
	"slices"
	"time"

	"holdfast/backend/netio"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/cluster"
)

// hub keeps the topics of one subscriber, or of many with the same user, subscribed at the right masters
// of a cluster. Its connection to a master is called a feed. A feed is an ordinary broadcast, so it follows
// a failover of its shard by itself (pubsub_restore.go).
type hub struct {
	view *clusterView
	set  *upstreamSet // its pools hold the feeds

	// topics lists what the clients want, and is the broadcast that client.shared refers to. It has no
	// connection. Each feed lists the audiences of those topics that its master has been asked for.
	topics *broadcast

	home    *shard // where channels and patterns are subscribed; it follows loop.anyShard after busDelay
	leaving bool   // home is about to change

	moving     map[topic]struct{} // topics that have left their main shard and are not confirmed at the new one
	publishers *newSubscriber     // delays publishers while topics are moving
	review     *netio.Timer       // the next call of followLayout; nil if none is due
}

const (
	// subscribeRetry is the pause before the proxy repeats a subscription that a master has not accepted.
	subscribeRetry = 50 * time.Millisecond
	// maxMoveWait is the longest time that publishers wait for a topic that moves to another shard.
	maxMoveWait = 500 * time.Millisecond
)

func newHub(set *upstreamSet) *hub {
	h := &hub{view: set.loop.cluster, set: set, home: set.loop.anyShard(), moving: map[topic]struct{}{}}
	h.topics = &broadcast{u: &upstream{loop: set.loop, set: set}, hub: h}
	set.sessions++ // keeps the set open
	h.reviewSoon()
	return h
}

// feed returns the hub's connection to a shard, creating it if necessary.
func (h *hub) feed(sh *shard) *broadcast {
	b := h.set.to(sh).sharedBroadcast()
	b.hub = h
	if !b.any() { // nobody has missed a message if the connection broke while it was unused
		b.u.brokeDuring, b.u.cutByMaster = masterTerm{}, false
	}
	return b
}

// feeds iterates over the hub's connections.
func (h *hub) feeds(yield func(*broadcast) bool) {
	for _, pool := range h.set.pools {
		if pool.broadcast != nil && !yield(pool.broadcast) {
			return
		}
	}
}

func (h *hub) reviewSoon() {
	if h.review == nil {
		h.review = h.set.loop.io.After(subscribeRetry, h.followLayout)
	}
}

// followLayout subscribes each topic where the current layout requires it, and closes what is no longer
// needed, including the hub itself.
func (h *hub) followLayout() {
	h.review.Stop()
	h.review = nil
	h.followHome()
	for t := range h.topics.all {
		h.place(t)
	}
	inUse := h.topics.any()
	for b := range h.feeds {
		if b.u.shard.retired || !h.topics.any() && b.u.queue.len() == 0 {
			closeFeed(b)
		} else if !h.topics.any() {
			inUse = true
			h.reviewSoon()
		}
	}
	if hubs := h.view.listeners.hubs; !inUse && hubs[h.set] == h {
		delete(hubs, h.set)
		h.set.sessions--
		h.set.forgetUnused()
	}
}

// closeFeed closes a hub's connection, and abandons the requests in its queue.
func closeFeed(b *broadcast) {
	abandoned := b.u.queue
	b.u.close()
	b.u.pool.broadcast = nil
	clear(b.audiences[:])
	abandoned.each(func(e *entry, _ []byte, _ bool) { e.giveUpOwn() })
}

// place subscribes a topic at the masters that lack it, and unsubscribes it at those that should not have
// it. A shard channel is left for its old owner to end, which may still have messages to deliver.
func (h *hub) place(t topic) {
	shards := t.shards(h)
	for b := range h.feeds {
		if t.kind != shardChannels && b.has(t) && !slices.Contains(shards, b.u.shard) {
			unsubscribeFeed(b, t)
		}
	}
	for _, sh := range shards {
		if b := h.feed(sh); !b.has(t) {
			h.noteMoving(b, t)
			h.subscribe(b, t)
		}
	}
}

// record notes that the master of feed b has been asked for one of the hub's topics.
func (h *hub) record(b *broadcast, t topic) {
	if b.audiences[t.kind] == nil {
		b.audiences[t.kind] = map[string]*audience{}
	}
	b.audiences[t.kind][t.name] = h.topics.audiences[t.kind][t.name]
}

// subscribe asks the master of feed b for one of the hub's topics, until the master answers.
func (h *hub) subscribe(b *broadcast, t topic) {
	h.record(b, t)
	b.u.pushOwn(t.subscribeRequest(), 1, func(reply []byte) { h.answered(b, t, reply) }, func() {
		h.set.loop.io.After(subscribeRetry, func() {
			if b.has(t) {
				h.subscribe(b, t)
			}
		})
	})
}

// restore queues the subscriptions of feed b for a new connection.
func (h *hub) restore(b *broadcast) {
	for t := range b.all {
		b.u.pushOwn(t.subscribeRequest(), 1, func(reply []byte) { h.answered(b, t, reply) }, nil)
	}
	b.u.endRestore(pingRequest)
}

// answered handles a master's reply to a subscription that no client is waiting for.
func (h *hub) answered(b *broadcast, t topic, reply []byte) {
	switch {
	case !b.has(t):
	case reply[0] != '-':
		if b.u.shard == t.mainShard(h) {
			h.noteSettled(t)
		}
	case isRedirect(reply), bytes.HasPrefix(reply, []byte("-BUSY ")):
		h.lose(b, t)
	default: // the user lacks the permission on this node, so the clients would miss messages
		clients := b.audiences[t.kind][t.name].clients
		delete(b.audiences[t.kind], t.name)
		for c := range clients {
			c.loop.engine.log.Warn("closing a subscriber because a master refuses its subscription: give its user the same permissions on all nodes",
				"node", b.u.addr(), "err", string(bytes.TrimSpace(reply[1:])))
			c.closeWhenAnswered()
		}
	}
}

// lose records that the master of feed b does not serve a topic, and arranges to look for the one that does.
func (h *hub) lose(b *broadcast, t topic) {
	if b.has(t) {
		delete(b.audiences[t.kind], t.name)
		h.noteMoving(b, t)
		h.view.noteRedirect(noSlot)
		h.reviewSoon()
	}
}

// noteMoving makes publishers wait if feed b, which lacks the topic, leads to the topic's main shard.
// They do not wait for a topic that no client has been promised yet, whose shard may be down.
func (h *hub) noteMoving(b *broadcast, t topic) {
	if _, known := h.moving[t]; known || b.u.shard != t.mainShard(h) || len(h.topics.audiences[t.kind][t.name].clients) == 0 {
		return
	}
	h.moving[t] = struct{}{}
	if h.publishers == nil || h.publishers.over {
		h.publishers = h.set.loop.delayPublishers(maxMoveWait)
	}
}

// noteSettled lets publishers continue if t was the last topic that they were waiting for.
func (h *hub) noteSettled(t topic) {
	if delete(h.moving, t); len(h.moving) == 0 {
		h.publishers.end()
	}
}

// unsubscribe ends a topic at all masters, after its last subscriber has left.
func (h *hub) unsubscribe(t topic) {
	for b := range h.feeds {
		if b.has(t) {
			unsubscribeFeed(b, t)
		}
	}
	h.noteSettled(t)
	if !h.topics.any() {
		h.reviewSoon()
	}
}

// unsubscribeFeed ends a topic at one master.
//
// A master that loses a slot sends a notice that looks exactly like the reply to SUNSUBSCRIBE. If the
// notice crosses the request, there seem to be two replies. So a PING follows, to mark their end.
func unsubscribeFeed(b *broadcast, t topic) {
	delete(b.audiences[t.kind], t.name)
	e, request := entry{repliesLeft: 1, kind: kindOwn}, resp.AppendCommand(nil, unsubscribeWords[t.kind], t.name)
	if t.kind == shardChannels {
		e.repliesLeft, e.extra, request = 2, &extra{replies: 2, lastOnly: true}, append(request, pingRequest...)
	}
	b.u.push(e, request)
}

// takeMessage handles a frame from feed b. It returns false if the frame is the reply to a request.
func (h *hub) takeMessage(b *broadcast, frame []byte) bool {
	q := &b.u.queue
	awaitsMark := q.inFlight() > 0 && q.peek().requests() == 2 && q.peek().repliesLeft == 1 // see unsubscribeFeed
	if frame[0] == '-' {
		return awaitsMark && isRedirect(frame)
	}
	_, rest := cutLine(frame)
	word, rest := cutBulk(rest)
	name, rest := cutBulk(rest)
	switch string(word) {
	case "sunsubscribe":
		t := topic{shardChannels, string(name)}
		if q.inFlight() > 0 && !awaitsMark && bytes.HasPrefix(q.firstFrame(), resp.AppendCommand(nil, unsubscribeWords[t.kind], t.name)) {
			return false
		}
		h.lose(b, t)
		return true
	case "message":
		if h.isCopy(b, name, rest) {
			return true
		}
	case "pmessage":
		channel, rest := cutBulk(rest)
		if cluster.IsMark(channel) || h.isCopy(b, channel, rest) {
			return true
		}
		if b.u.shard != h.home && !cluster.IsEventChannel(channel) && cluster.MayMatchEvents(string(name)) {
			return true // the home shard delivers this message
		}
	}
	return h.topics.deliver(frame)
}

func isRedirect(reply []byte) bool {
	_, ok := cluster.ParseRedirect(reply)
	return ok
}

func (t topic) subscribeRequest() []byte {
	return resp.AppendCommand(nil, subscribeWords[t.kind], t.name)
}

// has reports whether the broadcast lists a topic.
func (b *broadcast) has(t topic) bool { return b.audiences[t.kind][t.name] != nil }

// all iterates over the broadcast's topics.
func (b *broadcast) all(yield func(topic) bool) {
	for kind, names := range b.audiences {
		for name := range names {
			if !yield(topic{subKind(kind), name}) {
				return
			}
		}
	}
}

// pushOwn queues a request of the proxy itself. onReply gets each of its replies. If the connection is
// lost or hold-timeout passes first, the request is dropped and onFail, which may be nil, runs. onFail must
// not use the queue.
func (u *upstream) pushOwn(request []byte, replies int, onReply func(reply []byte), onFail func()) {
	x := &extra{onFail: onFail, onReply: func(reply []byte) ([]byte, bool) {
		onReply(reply)
		return nil, false
	}}
	u.push(entry{repliesLeft: int32(replies), kind: kindOwn, extra: x}, request)
}

// The cluster bus copies each published message to every master. A hub that listens at several masters, or
// moves from one to another, must forward only one of the copies.

// busDelay is the time that the proxy allows a message to reach all masters.
const busDelay = 100 * time.Millisecond

// followHome moves the hub to a new home shard at a moment when no message is on the bus: publishers wait
// for busDelay before the move, and afterwards until the old master has ended the subscriptions.
func (h *hub) followHome() {
	l := h.set.loop
	if !h.topics.any() || !h.home.serves {
		h.home = l.anyShard()
	}
	if h.leaving || h.home == l.anyShard() {
		return
	}
	h.leaving = true
	publishers := l.delayPublishers(busDelay + maxMoveWait)
	l.io.After(busDelay, func() {
		old := h.home
		h.home, h.leaving = l.anyShard(), false
		h.followLayout()
		for b := range h.feeds {
			if b.u.shard == old && b.u.ready() {
				b.u.pushOwn(pingRequest, 1, func([]byte) { publishers.end() }, nil)
				return
			}
		}
		publishers.end()
	})
}

// isCopy reports whether a message from feed b is a surplus copy of one that a client has published on a
// keyspace channel. The copy that counts is that of the key's owner, so a real event with the same text
// still arrives. rest is the part of the frame after the channel.
func (h *hub) isCopy(b *broadcast, channel, rest []byte) bool {
	if !cluster.IsEventChannel(channel) {
		return false
	}
	message, _ := cutBulk(rest)
	slot := cluster.Slot(cluster.EventKey(channel, message))
	owner := h.view.owner(slot)
	if owner == nil || owner == b.u.shard || h.view.isMoving(slot) {
		return false
	}
	if h.set.loop.engine.publishedEvents.Has(channel, message) {
		return owner.isReachable()
	}
	h.view.noteRedirect(noSlot) // the node may have become a replica, which repeats its master's events
	return false
}
