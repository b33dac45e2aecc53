package engine

import "holdfast/proxy/internal/freshness"

// nearestReader returns the node queue for a read under read-policy nearest. best is the replica that the session would
// otherwise use, or nil. It keeps the read unless another node is clearly nearer: by zone first, and then by round-trip
// time.
//
// Both come from the monitor's polls, so they stay current for nodes that get no reads.
func (s *queuePool) nearestReader(r *readState, needs *freshness.Requirement, best *nodeQueue) *nodeQueue {
	now := s.loop.engine.clock.coarse()
	masterIsNearer := func(nq *nodeQueue) bool {
		return !s.master.isDown() && s.shard.master.distance.IsNearer(&nq.node.distance, now)
	}
	for i, nq := range s.replicas {
		switch {
		case s.loop.replicaWatch.healthOf(nq.node) > freshness.Slow, masterIsNearer(nq):
		case best != nil && !nq.node.distance.IsNearer(&best.node.distance, now):
		case nq.takesReads(false) && nq.isFresh(r, needs):
			best, r.lastReplica = nq, int32(i)
		default:
			nq.learnAboutReplica(needs)
			s.loop.fence.noteFallback()
		}
	}
	if best == nil || masterIsNearer(best) {
		return s.master
	}
	return best
}
