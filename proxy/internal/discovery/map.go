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

// TermOf tells how the masters of t's shard can be told apart. Holdfast sentinels give them epochs. Behind Redis
// Sentinel, term rises with each new or restarted master, and continues after a reload. Otherwise it is 0.
func (s *Source) TermOf(t *topology.Topology) (term uint32, hasEpochs bool) {
	return t.RedisTerm, s.cluster == nil && s.cfg.Master == "" && t.RedisTerm == 0
}

// SameMaster reports whether the topologies a and b name the same master process.
func SameMaster(a, b *topology.Topology) bool {
	return a.Master.Addr == b.Master.Addr && a.Master.RunID == b.Master.RunID
}
