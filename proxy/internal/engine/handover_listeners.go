package engine

import (
	"holdfast/proxy/internal/reload"
	"holdfast/proxy/internal/subscriber"
)

// In a reload, a hub's connections move to the new process together with its clients (handover_batch.go), so no message
// is lost. A monitor's connections are opened again.

// adoptTopics makes b, a subscriber connection of the previous process with the given topics, part of its
// hub, and ends the topics without a subscriber in this process. The hub's clients must have been adopted.
func (b *broadcast) adoptTopics(topics subscriber.Topics) {
	b.hub = b.nq.set.hub()
	for t := range topics.All {
		if b.hub.topics.Has(t) {
			b.hub.record(b, t)
		} else {
			b.unsubscribe(t)
		}
	}
}

// restore subscribes a client that has arrived without its subscriber connection. It returns s, or nil if the
// client has no subscription.
func (s *sharedSubscriptions) restore(names [3][][]byte) *sharedSubscriptions {
	topics := subscriber.TopicsOf(names)
	for t := range topics.All {
		h := s.nextHub(t)
		s.join(h, t)
		h.place(t)
	}
	return s.orNil()
}

// adoptListener takes over a monitor, or a client that had a dedicated connection for its subscriptions
// because the previous process did not serve a cluster. It closes the client if that connection had other
// state, which cannot be kept. A tracking client thereby learns that its cache is no longer valid.
func (c *client) adoptListener(from *reload.NodeQueue) {
	subs := from.Subscriptions
	if subs.Tracking != nil || subs.Flags != (reload.Flags{Monitoring: subs.Monitoring}) || from.Blocked != nil || c.tx.watching() {
		c.closeSoon()
		return
	}
	c.shared = c.shared.orNew(c).restore(subs.Names)
	if subs.Monitoring {
		newMonitorTaps(c).start()
	}
}

// addClusterMonitor marks the client as a monitor, in the form that a process with any back end accepts.
func addClusterMonitor(s *reload.Client) {
	if s.NodeQueue == nil {
		s.NodeQueue = &reload.NodeQueue{Kept: true, SingleUse: true}
	}
	s.NodeQueue.Subscriptions = &reload.Subscriptions{Flags: reload.Flags{Monitoring: true}}
}

// In a reload, only a tracker's mode moves. The new process opens its own connections and invalidates all keys.

// addTo records the client's tracking mode, in the form that a process with any back end accepts.
func (t *tracker) addTo(s *reload.Client) {
	if s.NodeQueue == nil {
		s.NodeQueue = &reload.NodeQueue{}
	}
	s.NodeQueue.Kept, s.NodeQueue.SingleUse = true, true
	subs := t.state.save()
	subs.Monitoring, subs.HasTracker = t.client.monitors, true
	s.NodeQueue.Subscriptions = subs
}

// adopt restores what addTo has recorded, and removes it from s. A connection that has arrived for
// WATCH or a blocking command is not tracked. It is closed after use, which invalidates all keys again.
func (t *tracker) adopt(s *reload.NodeQueue) {
	from := s.Subscriptions
	t.state.adopt(from)
	t.flush()
	t.review()
	from.Tracking, s.Kept = nil, t.client.tx.watching()
}
