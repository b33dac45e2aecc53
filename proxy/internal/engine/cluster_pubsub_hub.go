package engine

import (
	"bytes"
	"cmp"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/cluster"
	"holdfast/proxy/internal/subscriber"
)

// subscriberSet returns the connections for the hub of a new subscriber, whose first topic is at sh. It gets its own
// if there is room (pubsub_room.go). They speak its protocol, because only a subscriber with RESP3 can change its user
// (followUser).
func (v *clusterView) subscriberSet(s *session, sh *shard) *queueSet {
	l, key := v.loop, sessionKey{Selection: defaults, cred: s.queues.key.cred}
	if sh.room.admit() && l.makeRoomForDedicated() == "" {
		key.Proto, key.stripe = s.proto(), l.engine.cfg.SharedConnections+int(s.id) // above the stripes that clients share
	}
	return l.queueSetFor(key)
}

// mainShard returns the shard at which messages for the topic are published.
func (h *hub) mainShard(t topic) *shard { return mainShard(t, h.home) }

func mainShard(t topic, home *shard) *shard {
	if v := home.loop.cluster; v != nil && t.Kind == subscriber.ShardChannels {
		return cmp.Or(v.owner(cluster.Slot([]byte(t.Name))), home)
	}
	return home
}

// firstTopic returns the first topic in a command of the SUBSCRIBE family. Its name is empty if there is none.
func firstTopic(cmd *command.Command, args [][]byte) topic {
	kind := subscriber.Changes[cmd.Name].Kind
	if len(args) == 1 {
		return kind.Named("")
	}
	return kind.Named(string(args[1]))
}

// hearsEvents reports whether the topic may deliver keyspace events.
func hearsEvents(t topic) bool {
	return t.Kind == subscriber.Channels && cluster.IsEventChannel([]byte(t.Name)) || t.Kind == subscriber.Patterns && cluster.MayMatchEvents(t.Name)
}

// shards returns the shards at which the topic has to be subscribed.
func (h *hub) shards(t topic) []*shard {
	if h.view != nil && hearsEvents(t) {
		return h.view.eventSources()
	}
	return []*shard{h.mainShard(t)}
}

// lose records that the master of feed b does not serve a topic, and arranges to look for the one that does.
func (h *hub) lose(b *broadcast, t topic) {
	if b.Has(t) {
		h.closeAtGap(t, b.nq.addr()+" no longer serves the subscription")
		b.Remove(t)
		h.noteMoving(b, t)
		h.view.noteRedirect(noSlot)
		h.reviewSoon()
	}
}

// withholds reports whether a frame from feed b is neither a reply nor a message for the clients: a notice that
// a slot has moved, which it handles, or a message that another feed delivers.
func (h *hub) withholds(b *broadcast, frame []byte) bool {
	q := &b.nq.fifo
	awaitsMark := q.inFlight() > 0 && q.peek().requests() == 2 && q.peek().repliesLeft == 1 // see broadcast.unsubscribe
	if frame[0] == '-' {
		return awaitsMark && isRedirect(frame)
	}
	_, rest := cutLine(frame)
	word, rest := cutBulk(rest)
	name, rest := cutBulk(rest)
	switch string(word) {
	case "sunsubscribe":
		t := subscriber.ShardChannels.Named(string(name))
		if q.inFlight() > 0 && !awaitsMark && bytes.HasPrefix(q.firstFrame(), resp.AppendCommand(nil, t.Kind.Unsubscribe(), t.Name)) {
			return false
		}
		h.lose(b, t)
		return true
	case "message":
		return h.isCopy(b, name, rest)
	case "pmessage":
		channel, rest := cutBulk(rest)
		return cluster.IsMark(channel) || h.isCopy(b, channel, rest) || b.nq.shard != h.patternSource() && !cluster.IsEventChannel(channel) && cluster.MayMatchEvents(string(name))
	}
	return false
}

func isRedirect(reply []byte) bool {
	_, ok := cluster.ParseRedirect(reply)
	return ok
}

// The cluster bus copies each published message to every master. A hub that listens at several masters, or
// moves from one to another, must forward only one of the copies.

// busDelay is the time that the proxy allows a message to reach all masters.
const busDelay = 100 * time.Millisecond

// followHome moves the hub to a new home shard at a moment when no message is on the bus: publishers wait
// for busDelay before the move, and afterwards until the old master has ended the subscriptions.
func (h *hub) followHome() {
	l := h.set.loop
	if h.topics.Len() == 0 || !h.home.serves {
		h.setHome(l.anyShard())
	}
	if h.leaving || h.home == l.anyShard() {
		return
	}
	h.leaving = true
	publishers := l.delayPublishers(busDelay + maxMoveWait)
	l.io.After(busDelay, func() { h.moveHome(publishers) })
}

// moveHome subscribes at the new home shard, and ends the publishers' wait when the previous one has sent its
// last message.
func (h *hub) moveHome(publishers *newSubscriber) {
	h.previous, h.draining = h.home, publishers
	h.leaving = false
	h.setHome(h.set.loop.anyShard())
	h.followLayout()
	for b := range h.feeds {
		if b.nq.shard == h.previous && b.nq.ready() {
			b.nq.pushOwn(pingRequest, 1, func([]byte) { publishers.end() }, publishers.end)
			return
		}
	}
	publishers.end()
}

// patternSource returns the shard that delivers published messages to the patterns that all masters have. It
// changes only when the channels have moved too, or a pmessage could overtake its message.
func (h *hub) patternSource() *shard {
	if h.draining != nil && !h.draining.over {
		return h.previous
	}
	return h.home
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
	if owner == nil || owner == b.nq.shard || h.view.isMoving(slot) {
		return false
	}
	if h.set.loop.engine.publishedEvents.Has(channel, message) {
		return owner.isReachable()
	}
	h.view.noteRedirect(noSlot) // the node may have become a replica, which repeats its master's events
	return false
}
