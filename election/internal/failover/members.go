package failover

import (
	"slices"

	"holdfast/election/internal/group"
)

// desired returns the replicas whose acknowledgements should count toward write-acks, as a sorted list of
// incarnations. target is the set that they would replace. A failover needs all but N-1 of them to answer
// SEAL, so a replica that could not answer is left out if write-acks allows it:
//
//  1. Every replica counts that is up, may be promoted, and is neither reading nor has a failing disk.
//  2. If those are too few, all reading replicas count, because any of them may be the first to finish.
//  3. If those are too few, replicas with failing disks fill the gap, and no more than that.
//  4. If those are too few, the replicas count that the master can reach but this sentinel cannot.
//
// A short read or disk fault does not remove a member, but keeps a replica from becoming one. Only the
// replicas that the rule admits count, and it admits current members first, so that the set does not flap.
func (s *step) desired(target group.Holders, rule zoneRule) []string {
	var fit, reading, faulty, kept []string
	for _, addr := range s.g.Others() {
		n := s.a.node(addr)
		if n.probe == nil || n.probe.Priority == 0 || !s.up(addr) {
			continue
		}
		name, brief := n.probe.Incarnation, false
		switch {
		case !n.faultSince.IsZero():
			faulty, brief = append(faulty, name), s.now.Sub(n.faultSince) < faultFor
		case s.reading(addr):
			reading, brief = append(reading, name), !s.acksLate(addr)
		default:
			fit = append(fit, name)
		}
		if brief && target.Has(name) {
			kept = append(kept, name)
		}
	}
	want, members := max(1, s.g.Settings.WriteAcks), union(fit)
	if len(rule.admit(members)) < want {
		members = union(members, reading)
	}
	current := func(names []string) []string {
		return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !target.Has(name) })
	}
	for _, name := range slices.Concat(current(faulty), faulty) {
		if len(rule.admit(members)) < want {
			members = union(members, []string{name})
		}
	}
	if members = union(members, kept); len(rule.admit(members)) < s.g.Settings.WriteAcks {
		members = union(members, s.heardOnlyByMaster())
	}
	return rule.admit(current(fit), kept, fit, current(members), members)
}

// heardOnlyByMaster returns the incarnations of the promotable replicas that acknowledge to the master,
// but that this sentinel cannot reach.
func (s *step) heardOnlyByMaster() (names []string) {
	for _, r := range s.heard() {
		n, known := s.g.Nodes[r.Addr]
		if v := s.a.node(r.Addr); known && n.Priority != 0 && r.Incarnation != "" && (v.down || v.lost) {
			names = append(names, r.Incarnation)
		}
	}
	return names
}

// union returns the elements of all lists, sorted and without duplicates. The result is never nil, because
// the raft log encodes an empty set of holders as an empty list.
func union(lists ...[]string) []string {
	all := append([]string{}, slices.Concat(lists...)...)
	slices.Sort(all)
	return slices.Compact(all)
}
