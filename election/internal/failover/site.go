package failover

import (
	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// recordSite commits the group's role in a pair of sites when the master has changed it. Writes pause during a switch of
// sites, so a master that expects a change is asked continually.
func (s *step) recordSite() {
	m := s.a.node(s.g.Master.Addr)
	if !m.masterOf(s.g) {
		return
	}
	switch record := m.probe.Site.Record; {
	case record.Version <= s.g.Site.Version:
	case s.g.FeatureLevel < protocol.Release040Level: // the group had this level before the log was lost
		s.commit(&group.Set{FeatureLevel: new(protocol.Release040Level)})
	default:
		s.commit(&group.Site{Epoch: s.g.Epoch, SiteRecord: record})
	}
	if m.probe.Site.Changing {
		s.askEvery(s.g.Master.Addr, askPace)
	}
}
