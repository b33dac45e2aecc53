package engine

import "holdfast/election/topology"

// limitSilence drops, after hold-timeout, the connections that await replies from a master which has been
// marked as failed and is not replaced. A master that hangs, or whose host has lost power, keeps them open.
// In a group of Holdfast sentinels they are kept, because the next master can report their outcomes.
//
// Only an unsent request has a hold-timeout, so limitSilence queues one on a shared connection. A dedicated
// connection gets a timer, because nothing may be queued behind a blocking command.
func limitSilence(u *upstream) {
	switch {
	case u.shard.term == 0 || u.shard.topology.Phase != topology.Failover || u.queue.inFlight() == 0 || u.queue.firstUnsent() != nil:
	case u == u.pool.master:
		u.pushOwn(pingRequest, 1, nil, nil)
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
