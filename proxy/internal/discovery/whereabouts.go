package discovery

import "holdfast/backend/protocol"

// Whereabouts tells a tool where the group's sentinels are. The configuration may name former sentinels, or name one
// twice, so it counts only while no sentinel is connected.
func (s *Source) Whereabouts() protocol.Whereabouts {
	addrs := s.sentinels.members()
	if len(addrs) == 0 {
		addrs = s.sentinels.addrs()
	}
	return protocol.Whereabouts{Group: s.cfg.Group, GroupID: s.GroupID(), Sentinels: addrs, TLS: s.tls != nil}
}

// members returns the sentinels as the connected ones list them.
func (s *sentinelSet) members() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.named()
}
