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
	case record.FromFile || record.Version <= s.g.Site.Version:
	case s.g.FeatureLevel < protocol.Release040Level: // the group had this level before the log was lost
		s.commit(&group.Set{FeatureLevel: new(protocol.Release040Level)})
	default:
		s.commit(&group.Site{Epoch: s.g.Epoch, SiteRecord: record})
	}
	if m.probe.Site.Changing {
		s.askEvery(s.g.Master.Addr, askPace)
	}
}

// Site returns the record that PROBE carries. If the log was lost or restored, the next master learns the latest one
// that any node has kept, because it may have missed that one itself.
func (a *Answers) Site(g *group.Group) protocol.SiteRecord {
	latest := g.Site
	if g.Serving() {
		return latest
	}
	for _, addr := range g.Addrs() {
		if p := a.node(addr).probe; p != nil && p.Site.Record.FromFile && p.Site.Record.Version > latest.Version {
			latest = p.Site.Record
		}
	}
	return latest
}
