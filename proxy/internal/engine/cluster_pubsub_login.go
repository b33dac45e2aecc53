package engine

import (
	"bytes"

	"holdfast/backend/resp"
	"holdfast/proxy/internal/link"
)

// followUser runs after the client has logged in. If the client has a hub to itself, that hub logs in as the
// same user. Otherwise the next subscription would need a second hub, and two connections keep no order of
// messages. s may be nil.
func (s *sharedSubscriptions) followUser() {
	for _, h := range s.topics().All {
		key, cred := h.set.key, s.client.queues.key.cred
		if h.view != nil && key.Proto == 3 && key.cred.UserName() != cred.UserName() && h.servesOnly(s.client) {
			key.cred = cred
			h.logIn(h.set.loop.queueSetFor(key))
		}
		return
	}
}

func (h *hub) servesOnly(c *client) bool {
	for t := range h.topics.All {
		if !h.topics.Of(t).clients.Has(c) || h.topics.Of(t).wanted > 1 {
			return false
		}
	}
	return true
}

// logIn moves the hub and its feeds to a set that differs in its credentials, unless subscribers use that set.
func (h *hub) logIn(set *queueSet) {
	old, hubs := h.set, &set.loop.hubs
	if other := hubs.Get(set); other != nil {
		if other.topics.Len() > 0 {
			return
		}
		for b := range other.feeds {
			b.close()
		}
		set.sessions--
		set.loop.engine.hubs.Add(-1)
	}
	for b := range h.feeds {
		b.logIn(set)
	}
	hubs.Delete(old)
	hubs.Put(set, h)
	h.set = set
	set.sessions++
	old.sessions--
	old.forgetUnused()
}

// logIn moves the feed to another set. A connection that cannot log in as that set's user is dropped, because
// the master would go on checking the previous user's permissions.
func (b *broadcast) logIn(set *queueSet) {
	nq, qc, cred := b.nq, b.nq.conn, set.key.cred
	nq.pool.broadcast = nil
	nq.set, nq.pool = set, set.to(nq.shard)
	if nq.pool.broadcast = b; qc == nil {
		return
	}
	nq.pushOwn(resp.AppendCommand(nil, "AUTH", cred.UserName(), cred.Pass), 1, func(reply []byte) {
		if reply[0] == '-' {
			nq.conn.loginFailed(string(bytes.TrimSpace(reply[1:])))
		}
	}, func() {
		nq.loop.io.Post(func() {
			if nq.conn == qc {
				nq.disconnect(link.Dropped, "AUTH could not be sent in time")
			}
		})
	})
}
