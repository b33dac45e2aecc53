package failover

import (
	"slices"
	"time"

	"holdfast/backend/protocol"
)

// knownDownAfter is the time in which every proxy that is not cut off from the sentinels hears that a node is down.
const knownDownAfter = 5 * time.Second

// readLeaseLeft returns how long a proxy that has lost a crashed master may still read at a replica under that master's
// read lease. It relies on no read time, which a master of 0.5.0 or without holders lacks. A master that has been
// silent for down-after-milliseconds, which is at least three leases, needs no such wait.
func (s *step) readLeaseLeft() time.Duration {
	if s.a.node(s.g.Opened.Addr).down || !s.mayAnswerLeasedReads() {
		return 0
	}
	return protocol.MaxReadLease - s.inPhase()
}

// mayAnswerLeasedReads reports whether a replica has neither sealed, nor been down for so long that it gets no reads.
func (s *step) mayAnswerLeasedReads() bool {
	return slices.ContainsFunc(s.g.Addrs(), func(addr string) bool {
		n := s.a.node(addr)
		knownDown := !s.g.Nodes[addr].Up && n.lost && s.now.Sub(n.lostAt) > s.g.Settings.DownAfter+knownDownAfter
		return s.isUnsealedReplica(addr) && !knownDown
	})
}

// isUnsealedReplica reports whether a node may still accept reads under the old master's read lease.
func (s *step) isUnsealedReplica(addr string) bool {
	n := s.a.node(addr)
	return addr != s.g.Opened.Addr && n.sealedEpoch != s.g.Epoch && !n.plain
}
