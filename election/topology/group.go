package topology

import "slices"

// SameGroup reports whether two topologies describe the same group. If both have a group ID, the IDs
// must be equal. Otherwise the topologies must share a node's run ID, or more than half of the
// addresses of the topology with fewer nodes.
func (t *Topology) SameGroup(other *Topology) bool {
	if t.GroupID != "" && other.GroupID != "" {
		return t.GroupID == other.GroupID
	}
	ours, theirs, shared := t.nodes(), other.nodes(), 0
	for _, n := range ours {
		if n.RunID != "" && slices.ContainsFunc(theirs, func(m Node) bool { return m.RunID == n.RunID }) {
			return true
		}
		if slices.ContainsFunc(theirs, func(m Node) bool { return m.Addr == n.Addr }) {
			shared++
		}
	}
	return shared > min(len(ours), len(theirs))/2
}

func (t *Topology) nodes() []Node { return append([]Node{t.Master}, t.Replicas...) }

// MostReported finds the group that the largest number of reports describe, and returns its newest
// topology and that number. It returns nil if there are no reports.
func MostReported(reports []*Topology) (newest *Topology, count int) {
	for _, t := range reports {
		n := 0
		for _, other := range reports {
			if t.SameGroup(other) {
				n++
			}
		}
		if n > count || n == count && t.SameGroup(newest) && t.Newer(newest) {
			newest, count = t, n
		}
	}
	return newest, count
}
