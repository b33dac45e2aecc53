package engine

import (
	"holdfast/election/topology"
	"holdfast/proxy/internal/link"
)

// limitSilence drops, after hold-timeout, the connections that await replies from a master which has been
// marked as failed and is not replaced. A master that hangs, or whose host has lost power, keeps them open.
// In a group of Holdfast sentinels they are kept, because the next master can report their outcomes.
//
// Only an unsent request has a hold-timeout, so limitSilence queues one on a shared connection. A dedicated
// connection gets a timer, because nothing may be queued behind a blocking command.
func limitSilence(nq *nodeQueue) {
	switch {
	case nq.shard.term == 0 || nq.shard.topology.Phase != topology.Failover || nq.fifo.inFlight() == 0 || nq.fifo.firstUnsent() != nil:
	case nq == nq.pool.master:
		nq.pushOwn(pingRequest, 1, nil, nil)
	case nq.dedicated:
		qc, limit := nq.conn, nq.loop.engine.cfg.HoldTimeout
		nq.loop.arm(&nq.holdTimer, limit, func() {
			if nq.conn == qc && !nq.shard.serves && nq.fifo.inFlight() > 0 {
				nq.disconnect(link.Dropped, qc.addr+" did not answer within "+limit.String())
			}
			nq.settleSoon()
		})
	}
}
