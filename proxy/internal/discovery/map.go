package discovery

import (
	"slices"

	"holdfast/election/topology"
)

// Current returns the latest Map. It has no shards until a sentinel or a node of the cluster has answered.
func (s *Source) Current() Map {
	if layout := s.Layout(); layout != nil {
		return Map{Shards: layout.Shards, Layout: layout}
	}
	if t := s.watch.Current(); t != nil {
		return Map{Shards: []*topology.Topology{t}}
	}
	return Map{}
}

// Active iterates over the topologies of the shards that own keys.
func (m Map) Active(yield func(*topology.Topology) bool) {
	for i, t := range m.Shards {
		if (m.Layout == nil || slices.Contains(m.Layout.Active(), i)) && !yield(t) {
			return
		}
	}
}

// SameMaster reports whether the topologies a and b name the same master process.
func SameMaster(a, b *topology.Topology) bool {
	return a.Master.Addr == b.Master.Addr && a.Master.RunID == b.Master.RunID
}
