package engine

import (
	"time"

	"holdfast/proxy/internal/route"
	"holdfast/proxy/internal/traffic"
)

// stats holds one loop's counters. Other goroutines must ask the loop for a copy.
type stats struct{ traffic.Counts }

// countRequest counts a request by where it goes.
func (s *stats) countRequest(nq *nodeQueue, k route.Class) {
	nq.shard.requests++
	switch {
	case nq.node != nil:
		s.ToReplica++
		s.countZone(nq.node)
	case k == route.Read, k == route.Scan:
		s.ToMaster++
		s.ReadsOfMaster++
		s.countZone(nq.shard.master)
	default:
		s.ToMaster++
	}
}

// countZone counts a read if it leaves the proxy's zone. n is nil while no master is known.
func (s *stats) countZone(n *node) {
	if n != nil && n.distance.OutOfZone {
		s.CrossZoneReads++
	}
}

// copyStats returns a copy of the loop's counters, with the current number of open node connections.
func (l *loop) copyStats() traffic.Counts {
	s := l.stats.Counts
	s.Shards = map[int]traffic.Shard{}
	for _, sh := range l.shards {
		s.Shards[sh.index] = traffic.Shard{Requests: sh.requests, Held: sh.held.commands}
	}
	for pool := range l.pools {
		for _, nq := range pool.queues() {
			if !nq.dryRun && nq.conn != nil && nq.conn.open {
				s.Links++
			}
		}
	}
	return s
}

// statsTimeout is how long Counts waits for the event loops to return their counters.
const statsTimeout = time.Second

// Counts sums the counters of all loops. It waits for them, so a loop must not call it.
func (eng *Engine) Counts() traffic.Counts {
	loops := eng.allLoops()
	parts := make(chan traffic.Counts, len(loops))
	for _, l := range loops {
		l.io.Post(func() { parts <- l.copyStats() })
	}
	deadline := time.After(statsTimeout)
	var sum traffic.Counts
	for range loops {
		select {
		case s := <-parts:
			sum.Add(s)
		case <-deadline:
			return sum
		}
	}
	return sum
}

// Load returns what the loops hold now. It does not block.
func (eng *Engine) Load() traffic.Load {
	return traffic.Load{
		Clients: eng.clients.Load(), HeldRequests: eng.hold.commands.Load(), HeldBytes: eng.hold.bytes.Load(),
		IdleFor: eng.clock.since(eng.lastActivity.at.Load()),
	}
}
