package failover

import (
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// proposeWithin is how long a new master may take to propose a record that the log lacks.
const proposeWithin = 5 * time.Second

// recordSite commits the group's role in a pair of sites when the master has changed it. Writes pause during a switch of
// sites, so a master that expects a change is asked continually.
func (s *step) recordSite() {
	m := s.a.node(s.g.Master.Addr)
	if !m.masterOf(s.g) {
		return
	}
	switch record := m.probe.Site.Record; {
	case record.Version == 0 && s.a.latestSite(s.g).FromFile && s.inPhase() > proposeWithin && s.a.knownLevel(s.g, s.g.Master.Addr) >= protocol.Release040Level:
		s.seal(s.g.Epoch+1, group.ForPromise, s.g.Master.Addr, 0) // a node has returned with a record that the master lacks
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
	if g.Serving() {
		return g.Site
	}
	return a.latestSite(g)
}

func (a *Answers) latestSite(g *group.Group) protocol.SiteRecord {
	latest := g.Site
	for _, addr := range g.Addrs() {
		if p := a.node(addr).probe; p != nil && p.Site.Record.FromFile && p.Site.Record.Version > latest.Version {
			latest = p.Site.Record
		}
	}
	return latest
}
