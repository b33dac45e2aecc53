package engine

import (
	"slices"
	"time"
)

// A master that hangs, or whose host has lost power, keeps its connections open, and the cluster notices
// only after cluster-node-timeout. Two rules limit the harm:
//
//  1. Any master can check a login or a permission. A check that one leaves unanswered moves to the next,
//     and later checks follow it. Otherwise one shard would stop the new clients of all shards.
//     keylessWatch does the same for commands without keys.
//  2. If the cluster marks a master as failed and does not replace it, the connections that await
//     its replies are dropped after hold-timeout.

// checkPatience is how long the first master may take to answer a sessionCheck. It doubles with each move,
// so that the check also completes when all masters are slow.
const checkPatience = 400 * time.Millisecond

// sessionCheck is a request about a client's session, such as AUTH, that any master can answer. It is the
// client's only pending request.
type sessionCheck struct {
	entry entry
	frame []byte
}

// send queues the check in u. In a cluster, it applies rule 1 unless u is the client's own connection.
func (s sessionCheck) send(u *upstream) {
	if v := u.loop.cluster; v != nil && u == u.pool.master {
		v.lastCheck = max(1, v.lastCheck+1)
		s.entry.ticket = v.lastCheck // unlike the address of entry.extra, it survives a lost connection
		s.moveAfter(checkPatience, u)
	}
	s.entry.client.enqueue(u, s.entry, s.frame)
}

// moveAfter passes the check to the next master if it is still in from after the given time.
func (s sessionCheck) moveAfter(patience time.Duration, from *upstream) {
	c, v := s.entry.client, from.loop.cluster
	c.loop.io.After(patience, func() {
		e := s.findIn(from)
		if e == nil {
			return
		}
		if next := v.reachableAfter(from.shard); next != nil {
			e.extra = nil // a late reply must not run the callbacks
			from.queue.forgetClient(c)
			from.settleSoon()
			v.standIn, c.current = next, from.set.to(next).master
			c.current.push(s.entry, s.frame)
		}
		s.moveAfter(2*patience, c.current)
	})
}

// findIn returns the check's entry in u, or nil if the client no longer waits for it.
func (s sessionCheck) findIn(u *upstream) *entry {
	if c := s.entry.client; c.current == u {
		for i := u.queue.head; i != u.queue.tail; i++ {
			if e := u.queue.at(i); e.client == c && e.ticket == s.entry.ticket && e.kind != kindLocalReply {
				return e
			}
		}
	}
	return nil
}

// reachableAfter returns the next shard in turn that is not known to be down, or nil if only sh is left.
func (v *clusterView) reachableAfter(sh *shard) *shard {
	first := slices.Index(v.active, sh) + 1
	for i := range v.active {
		if next := v.active[(first+i)%len(v.active)]; next != sh && next.isReachable() {
			return next
		}
	}
	return nil
}

// limitSilence applies rule 2. Only an unsent request has a hold-timeout, so it queues one on a shared
// connection. A dedicated connection gets a timer, because nothing may be queued behind a blocking command.
func limitSilence(u *upstream) {
	switch {
	case u.shard.serves || u.queue.inFlight() == 0 || u.queue.firstUnsent() != nil:
	case u == u.pool.master:
		u.push(entry{repliesLeft: 1, kind: kindOwn}, pingRequest)
	case u.dedicated && u.holdTimer == nil:
		uc, limit := u.conn, u.loop.engine.cfg.HoldTimeout
		u.holdTimer = u.loop.io.After(limit, func() {
			u.holdTimer = nil
			if u.conn == uc && !u.shard.serves && u.queue.inFlight() > 0 {
				u.disconnect(uc.addr+" did not answer within "+limit.String(), false)
			}
			u.settleSoon()
		})
	}
}
