package failover

import (
	"slices"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// claimsMaster seals only the configured master while no node belongs to the group, and reports
// whether the other nodes must wait. A new node obeys the first raft cluster that seals it. If two
// clusters sealed all nodes at once, each could win some of them.
func (s *step) claimsMaster() bool {
	master := s.g.Attempt.Prefer
	belongs := func(addr string) bool {
		n := s.a.node(addr)
		return n.sealedEpoch > 0 || n.probe != nil && n.probe.Promised > 0
	}
	if _, known := s.g.Nodes[master]; !known || s.g.Attempt.Cause != group.ForBirth || slices.ContainsFunc(s.g.Addrs(), belongs) {
		return false
	}
	if s.a.node(master).cannotSeal(s.g.Epoch) {
		return false // its disk has failed, so another node must become the first master
	}
	s.call(master, protocol.Request{Command: protocol.Seal})
	s.explainWait("the first master is chosen once " + master + " has accepted these sentinels: check that it runs and does not obey other sentinels")
	return true
}
