package failover

import (
	"slices"
	"time"

	"holdfast/backend/protocol"
)

// knownDownAfter is the time in which every proxy that is not cut off from the sentinels hears that a node is down.
const knownDownAfter = 5 * time.Second

// readLeaseLeft returns how long a proxy that has lost the old master may still read at a replica under that master's
// read lease. Such a read would miss the writes of the next master. There is no wait in these cases:
//
//   - The old master's process has answered DRAIN or SEAL, which it does after the end of its lease.
//   - It has been silent for down-after-milliseconds, which is at least three leases. A proxy that still has one is cut off
//     together with it.
//   - All other nodes have sealed, and so refuse the reads, or have been down for so long that they get none.
func (s *step) readLeaseLeft() time.Duration {
	g, old := s.g, s.g.Opened
	ended := func(addr string) bool {
		n := s.a.node(addr)
		return n.sealedEpoch == g.Epoch && n.sealed.RunID == old.RunID || addr == old.Addr && n.down
	}
	mayAnswer := func(addr string) bool {
		n := s.a.node(addr)
		knownDown := !g.Nodes[addr].Up && n.lost && s.now.Sub(n.lostAt) > g.Settings.DownAfter+knownDownAfter
		return addr != old.Addr && n.sealedEpoch != g.Epoch && !n.plain && !knownDown
	}
	if old.Epoch == 0 || s.a.drained.epoch == old.Epoch || slices.ContainsFunc(g.Addrs(), ended) || !slices.ContainsFunc(g.Addrs(), mayAnswer) {
		return 0
	}
	return protocol.MaxReadLease - s.inPhase()
}
