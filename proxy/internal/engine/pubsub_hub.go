package engine

import (
	"bytes"
	"slices"
	"time"

	"holdfast/backend/dense"
	"holdfast/backend/netio"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/subscriber"
)

// hub keeps the topics of one subscriber, or of many with the same user, subscribed at the right masters. It
// has one feed (a broadcast) for each of them, so only one outside a cluster. The rules:
//
//  1. Every SUBSCRIBE goes to a master, even if the hub already has the topic. The master checks the user's
//     permission, and the client gets the messages that follow the reply (pubsub_subscribe.go).
//  2. The hub unsubscribes from a topic when the topic's last subscriber does.
//  3. After a lost connection, either all subscriptions are restored or the clients are closed
//     (pubsub_restore.go).
type hub struct {
	view   *clusterView // nil without a cluster
	set    *queueSet    // its pools hold the feeds
	topics audiences    // what the clients want

	home     *shard         // where channels and patterns are subscribed; it follows loop.anyShard after busDelay
	leaving  bool           // home is about to change
	previous *shard         // the home before the latest change
	draining *newSubscriber // delays publishers until previous has sent its last message; may be nil

	moving     dense.Set[topic] // topics that have left their main shard and are not confirmed at the new one
	publishers *newSubscriber   // delays publishers while topics are moving
	review     *netio.Timer     // the next call of followLayout; nil if none is due
}

const (
	// subscribeRetry is the pause before the proxy repeats a subscription that a master has not accepted.
	subscribeRetry = 50 * time.Millisecond
	// maxMoveWait is the longest time that publishers wait for a topic that moves to another shard.
	maxMoveWait = 500 * time.Millisecond
)

// reviewHubs makes each of the loop's hubs follow the layout.
func (l *loop) reviewHubs() {
	for h := range l.hubs.Values {
		h.followLayout()
	}
}

// hub returns the hub that uses the set's connections, creating it if necessary.
func (s *queueSet) hub() *hub {
	l := s.loop
	if l.hubs.Get(s) == nil {
		l.hubs.Put(s, &hub{view: l.cluster, set: s, home: l.anyShard()})
		l.hubs.Get(s).reviewSoon()
		l.engine.hubs.Add(1)
		s.sessions++ // keeps the set open
	}
	return l.hubs.Get(s)
}

// want counts one more subscriber of a topic, and returns the topic's audience.
func (h *hub) want(t topic) *audience {
	if !h.topics.Has(t) {
		h.topics.Put(t, new(audience))
	}
	a := h.topics.Of(t)
	a.wanted++
	return a
}

// release undoes want. After the last subscriber it ends the topic at all masters.
func (h *hub) release(t topic) {
	a := h.topics.Of(t)
	if a.wanted--; a.wanted > 0 {
		return
	}
	h.topics.Remove(t)
	for b := range h.feeds {
		if b.Has(t) {
			b.unsubscribe(t)
		}
	}
	h.noteSettled(t)
	if h.topics.Len() == 0 {
		h.reviewSoon()
	}
}

// feed returns the hub's connection to a shard, creating it if necessary.
func (h *hub) feed(sh *shard) *broadcast {
	b := h.set.to(sh).sharedBroadcast()
	b.hub = h
	if !b.any() { // nobody has missed a message if the connection broke while it was unused
		b.nq.restorer.ForgetLoss()
	}
	return b
}

// feeds iterates over the hub's connections.
func (h *hub) feeds(yield func(*broadcast) bool) {
	for _, pool := range h.set.pools {
		if b := pool.broadcast; b != nil && b.hub == h && !yield(b) {
			return
		}
	}
}

func (h *hub) reviewSoon() { h.set.loop.arm(&h.review, subscribeRetry, h.followLayout) }

// followLayout subscribes each topic where the current layout requires it, and closes what is no longer
// needed, including the hub itself. Outside a cluster, an unused feed stays with its set for the next hub: the
// set's clients could not log in again after a change of their password.
func (h *hub) followLayout() {
	h.review.Stop()
	h.review = nil
	h.followHome()
	for t := range h.topics.All {
		h.place(t)
	}
	inUse := h.topics.Len() > 0
	for b := range h.feeds {
		switch {
		case b.nq.shard.retired:
			b.close()
		case h.topics.Len() > 0:
		case b.nq.fifo.len() > 0:
			inUse = true
			h.reviewSoon()
		case h.view != nil, b.hasLeftovers:
			b.close()
		}
	}
	if hubs := h.set.loop.hubs; !inUse && hubs.Get(h.set) == h {
		hubs.Delete(h.set)
		h.set.loop.engine.hubs.Add(-1)
		h.set.sessions--
		h.set.forgetUnused()
	}
}

// place subscribes a topic at the masters that lack it, and unsubscribes it at those that should not have
// it. A shard channel is left for its old owner to end, which may still have messages to deliver.
func (h *hub) place(t topic) {
	shards := h.shards(t)
	h.closeIfMisplaced(t, shards)
	for b := range h.feeds {
		if t.Kind != subscriber.ShardChannels && b.Has(t) && !slices.Contains(shards, b.nq.shard) {
			b.unsubscribe(t)
		}
	}
	for _, sh := range shards {
		if b := h.feed(sh); !b.Has(t) {
			h.noteMoving(b, t)
			h.subscribe(b, t)
		}
	}
}

// subscribe asks the master of feed b for one of the hub's topics, until the master answers.
func (h *hub) subscribe(b *broadcast, t topic) {
	h.record(b, t)
	b.nq.pushOwn(resp.AppendCommand(nil, t.Kind.Subscribe(), t.Name), 1, func(reply []byte) { h.answered(b, t, reply) }, func() {
		h.set.loop.io.After(subscribeRetry, func() {
			if b.Has(t) {
				h.subscribe(b, t)
			}
		})
	})
}

// restore queues the subscriptions of feed b for a new connection.
func (h *hub) restore(b *broadcast) {
	for t := range b.All {
		b.nq.pushOwn(resp.AppendCommand(nil, t.Kind.Subscribe(), t.Name), 1, func(reply []byte) { h.answered(b, t, reply) }, nil)
	}
	b.nq.endRestore(pingRequest)
}

// record notes that the master of feed b has been asked for one of the hub's topics.
func (h *hub) record(b *broadcast, t topic) { b.Put(t, h.topics.Of(t)) }

// answered handles a master's reply to a subscription that no client is waiting for.
func (h *hub) answered(b *broadcast, t topic, reply []byte) {
	switch {
	case !b.Has(t):
	case reply[0] != '-':
		if b.nq.shard == h.mainShard(t) {
			h.noteSettled(t)
		}
	case h.view != nil && (isRedirect(reply) || bytes.HasPrefix(reply, []byte("-BUSY "))):
		h.lose(b, t)
	default: // usually the user lacks the permission on this node; the clients would miss messages
		clients := b.Of(t).clients
		b.Remove(t)
		for c := range clients.All {
			c.loop.engine.log.Warn("closing a subscriber because a master refuses its subscription: give its user the same permissions on all nodes",
				"node", b.nq.addr(), "err", string(bytes.TrimSpace(reply[1:])))
			c.closeWhenAnswered()
		}
	}
}

// noteMoving makes publishers wait if feed b, which lacks the topic, leads to the topic's main shard.
// They do not wait for a topic that no client has been promised yet, whose shard may be down.
func (h *hub) noteMoving(b *broadcast, t topic) {
	if h.moving.Has(t) || b.nq.shard != h.mainShard(t) || h.topics.Of(t).clients.Len() == 0 {
		return
	}
	h.moving.Add(t)
	if h.publishers == nil || h.publishers.over {
		h.publishers = h.set.loop.delayPublishers(maxMoveWait)
	}
}

// noteSettled lets publishers continue if t was the last topic that they were waiting for.
func (h *hub) noteSettled(t topic) {
	h.moving.Delete(t)
	if h.moving.Len() == 0 {
		h.publishers.end()
	}
}
