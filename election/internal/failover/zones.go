package failover

import (
	"cmp"
	"slices"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// A write needs the acknowledgements of N of the holders H. While the nodes are in several zones
// (group.Group.Zoned), these rules keep a copy of it outside the master's zone:
//
//  1. H contains at most N-1 replicas of the master's zone (zoneRule). Any N members then include one elsewhere.
//     If that zone is lost, at most N-1 members are missing, so the |H|-N+1 that the choice needs can still seal.
//  2. The zones are those of the raft log, and a change is committed before anything else (recordZones). A new
//     leader thus knows the zones of nodes that are down.
//  3. If no replica is up in another zone, write-acks-policy strict waits. With degrade, the leader waits as long as
//     it would before lowering N, but not for a replica that shuts down, and then admits all replicas of the master's
//     zone. N falls only if those are too few.
//  4. The barrier keeps that order: the next attempt leaves out the replicas that were late (step.fewer).

// zoneRule limits the holders of one master. It names replicas by their incarnations. The zero value admits all.
type zoneRule struct {
	applies bool
	beside  []string // the replicas of the master's zone
	room    int      // how many of them may be holders
}

// zoneRuleFor returns the rule for the master at addr, whose writes need n acknowledgements.
func zoneRuleFor(g *group.Group, a *Answers, master string, n int) zoneRule {
	if n == 0 || !g.Zoned() {
		return zoneRule{}
	}
	r, s := zoneRule{applies: true, room: n - 1}, step{g: g, a: a}
	for _, addr := range g.Addrs() {
		if g.Beside(master, addr) {
			r.beside = append(r.beside, cmp.Or(s.incarnation(addr), g.Nodes[addr].Incarnation))
		}
	}
	for _, feed := range s.heard() { // a replica that only the master reaches may have restarted
		if _, known := g.Nodes[feed.Addr]; known && g.Beside(master, feed.Addr) {
			r.beside = append(r.beside, feed.Incarnation)
		}
	}
	return r
}

// admit returns the sorted holders among the candidates. Of the master's zone it takes those that come first.
func (r zoneRule) admit(candidates ...[]string) []string {
	var members []string
	for _, name := range slices.Concat(candidates...) {
		if slices.Contains(r.beside, name) && !slices.Contains(members, name) {
			if r.room--; r.room < 0 {
				continue
			}
		}
		members = append(members, name)
	}
	return union(members)
}

// unmet reports whether the rule applies, and none of the candidates is outside the master's zone.
func (r zoneRule) unmet(candidates []string) bool {
	return r.applies && !slices.ContainsFunc(candidates, func(name string) bool { return !slices.Contains(r.beside, name) })
}

// awaitsOtherZone reports whether the master's zone must not acknowledge writes alone yet (rule 3).
func (s *step) awaitsOtherZone() bool {
	mayReturn := func(addr string) bool {
		return !s.g.Beside(s.g.Master.Addr, addr) && !s.a.node(addr).stopping() && (s.mayReturn(addr) || slices.Contains(s.readers(), addr))
	}
	return s.g.Settings.Strict || !s.g.ZoneDegraded && (s.a.progress.deserted || slices.ContainsFunc(s.g.Others(), mayReturn))
}

// lacksOtherZone reports whether write-acks-policy strict would keep the node at addr from serving as the master,
// because no replica for which helps returns true is in another zone.
func (s *step) lacksOtherZone(addr string, helps func(addr string) bool) bool {
	return s.g.Settings.Strict && s.g.Zoned() && !slices.ContainsFunc(s.g.Others(), func(other string) bool {
		return other != addr && !s.g.Beside(addr, other) && helps(other)
	})
}

const noOtherZone = "the next master would have no replica in another zone, which write-acks-policy strict needs"

// recordZones commits the zones that the nodes have reported, or removes them while a sentinel would not store them.
func (s *step) recordZones() {
	var all []group.Node
	for _, addr := range s.g.Addrs() {
		n, v := s.a.node(addr), s.g.Nodes[addr]
		switch {
		case s.a.Level < group.LevelZones:
			v.Zone, v.PredatesZones = "", false
		case n.hello != nil && n.probe != nil:
			v.Zone, v.PredatesZones = n.probe.Zone, !n.hello.Can(protocol.CapZones)
		case n.hello != nil && n.sealedEpoch > 0:
			v.Zone, v.PredatesZones = n.sealed.Zone, !n.hello.Can(protocol.CapZones)
		}
		all = append(all, v)
	}
	used := slices.ContainsFunc(all, func(v group.Node) bool { return v.Zone != "" })
	changed := slices.DeleteFunc(all, func(v group.Node) bool {
		was := s.g.Nodes[v.Addr]
		return v == was || !used && v.Zone == was.Zone // a group without zones gets no entries for them
	})
	if len(changed) > 0 {
		s.commit(&group.See{Nodes: changed})
	}
}

// awaitsZones reports whether the choice of the first master waits for the sentinels to report that they store
// zones. Otherwise its first writes could stay in one zone.
func (s *step) awaitsZones() bool {
	return s.g.Opened.Epoch == 0 && s.a.Level < group.LevelZones && s.inPhase() < introductionsFor &&
		slices.ContainsFunc(sealedNodes(s.g, s.a), func(n sealedNode) bool { return n.Zone != "" })
}
