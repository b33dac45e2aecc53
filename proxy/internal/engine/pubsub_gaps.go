package engine

import (
	"slices"

	"holdfast/proxy/internal/subscriber"
)

// Only a group can send a subscriber the messages that it has missed. With the other back ends and subscriber-gaps
// close, the proxy closes a subscriber whenever it may miss one, so that the client knows:
//
//  1. A connection that delivers its messages ends: the master has changed, restarted, failed or refused a request,
//     or the link has broken.
//  2. Such a connection opens after the subscription was confirmed: a shard that contributes keyspace events was
//     unreachable, or a reload has brought the subscriber without its connection.
//  3. A master ends or redirects the subscription of a shard channel, because the slot has moved.
//  4. A topic is not subscribed where the layout requires it: a slot has moved, a shard has joined or left, or a
//     reload has changed the back end.
//  5. The home shard changes, which delivers the channels and patterns.

// closesAtGaps reports whether the rules apply to the shard's subscribers.
func (sh *shard) closesAtGaps() bool {
	return sh.loop.engine.cfg.SubscriberGaps == "close" && (sh.term != 0 || sh.loop.cluster != nil)
}

// closeAtLinkGap applies rules 1 and 2 to a connection that has just ended or opened. One that has moved to the
// next process in a reload is not open, and leaves no gap.
func (nq *nodeQueue) closeAtLinkGap(qc *queueConn, reason string) {
	if qc.open && nq.shard.closesAtGaps() {
		nq.closeSubscribers(reason)
	}
}

// closeAtGap closes the subscribers of a topic, if the rules apply.
func (h *hub) closeAtGap(t topic, reason string) {
	if !h.home.closesAtGaps() || !h.topics.Has(t) {
		return
	}
	l, closed := h.set.loop, 0
	for c := range h.topics.Of(t).clients.All {
		if !c.leaving {
			closed++
			l.fence.release(c)
			c.leaving = true
			l.io.Post(c.conn.CloseAfterWrite) // a reload may still be adopting the client
		}
	}
	if closed > 0 {
		l.engine.log.Warn("closing subscribers that may miss messages, as subscriber-gaps demands; they must reconnect and subscribe again", "clients", closed, "reason", reason)
	}
}

// closeIfMisplaced applies rule 4 to a topic that belongs at the given shards.
func (h *hub) closeIfMisplaced(t topic, shards []*shard) {
	if !h.home.closesAtGaps() {
		return
	}
	misplaced := slices.ContainsFunc(shards, func(sh *shard) bool { return !h.feed(sh).Has(t) })
	for b := range h.feeds {
		misplaced = misplaced || t.Kind != subscriber.ShardChannels && b.Has(t) && !slices.Contains(shards, b.nq.shard)
	}
	if misplaced {
		h.closeAtGap(t, "the subscription has to move to another master")
	}
}

// setHome changes the home shard, and applies rule 5.
func (h *hub) setHome(home *shard) {
	if home == h.home {
		return
	}
	h.home = home
	for t := range h.topics.All {
		if t.Kind != subscriber.ShardChannels {
			h.closeAtGap(t, "another shard now delivers the published messages")
		}
	}
}
