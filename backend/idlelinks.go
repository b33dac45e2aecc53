package backend

import (
	"holdfast/backend/netio/admission"
	"holdfast/backend/protocol"
)

// roomForClients returns protocol.HelloReply.Room.
func roomForClients(n *Node) int { return max(0, n.Config().MaxClients/10*9-n.ports.slots.Clients()) }

// becomeClient counts the connection toward maxclients, and returns false if the node is full. Proxies keep unused links
// open, so a full node first closes those. The engine lock is held.
func (s *session) becomeClient() bool {
	n, most := s.node, s.node.Config().MaxClients
	if s.slot.BecomeClient(most) {
		return true
	}
	for range 1 + max(0, n.ports.slots.Clients()-most) { // CONFIG SET may have lowered the limit
		if !n.links.closeOldestIdle() {
			return false
		}
	}
	return s.slot.BecomeClient(most)
}

// closeOldestIdle closes the link that has been idle longest, and returns false if there is none. A refusal follows its
// last reply, so that the proxy need not ask about a request that crosses the end.
func (l *proxyLinks) closeOldestIdle() bool {
	var oldest *session
	for s := range l.conns.Values {
		if s.isIdleLink() && (oldest == nil || s.lastActive < oldest.lastActive) {
			oldest = s
		}
	}
	if oldest == nil {
		return false
	}
	oldest.forget()
	oldest.conn.Loop().Post(func() {
		oldest.sendPosted()
		oldest.sendHere(protocol.AppendRefused(nil, admission.Full), 0, 0)
		oldest.closeAfterReplies()
	})
	return true
}

// isIdleLink reports whether a link for single clients has served one, and now keeps nothing for it.
func (s *session) isIdleLink() bool {
	if s.linkShared || s.request == 0 || s.unread > 0 || s.waiting != nil || s.subs != nil {
		return false
	}
	monitors := s.node.clients.monitors.Has(s)
	return !monitors && s.watch.keys.Len() == 0 && s.multi == nil && s.tracking == nil && !s.noTouch && s.slot.Class() == admission.Client
}
