package engine

import "holdfast/proxy/internal/freshness"

// nearestReader returns the upstream for a read under read-policy nearest. best is the replica that the session
// would otherwise use, or nil. It keeps the read unless another node is clearly nearer: by zone first, and
// then by round-trip time.
//
// Both come from the monitor's polls, so they stay current for nodes that get no reads.
func (s *upstreamPool) nearestReader(r *readState, needs *freshness.Requirement, best *upstream) *upstream {
	now := s.loop.engine.clock.elapsed()
	masterIsNearer := func(u *upstream) bool {
		return !s.master.isDown() && s.shard.master.distance.IsNearer(&u.node.distance, now)
	}
	for i, u := range s.replicas {
		switch {
		case s.loop.replicaWatch.healthOf(u.node) > freshness.Slow, masterIsNearer(u):
		case best != nil && !u.node.distance.IsNearer(&best.node.distance, now):
		case u.takesReads(false) && u.isFresh(r, needs):
			best, r.lastReplica = u, int32(i)
		default:
			u.learnAboutReplica(needs)
			s.loop.fence.noteFallback()
		}
	}
	if best == nil || masterIsNearer(best) {
		return s.master
	}
	return best
}
