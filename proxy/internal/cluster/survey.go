package cluster

import (
	"cmp"
	"maps"
	"net"
	"slices"
)

// survey reconciles the views of several nodes, which differ while news spreads. The rules:
//
//  1. The members are the nodes that the owners of slots list. A node that they have forgotten may keep
//     listing itself.
//  2. Of the reports about a node, the one with the highest config epoch wins. At equal epochs the node
//     itself knows best. The epoch of a silent node never falls, so a stale view cannot undo a failover.
//  3. Of the nodes that claim a slot, the one with the highest config epoch owns it. A slot that nobody
//     claims has moved between two polls, and belongs to the master that any view names.
//  4. A node has failed if most of the other views say so.
//  5. An address that works is kept. Otherwise the nodes that are connected to a node know its address
//     best: after a restart at a new IP address, a node may keep reporting the old one.
type survey struct {
	last   *Layout
	byAddr map[string]*View
	views  []*View          // in a fixed order, so that ties are always resolved in the same way
	own    map[string]*View // by the ID of the reporting node
}

func newSurvey(last *Layout, byAddr map[string]*View) *survey {
	s := &survey{last: last, byAddr: byAddr, own: map[string]*View{}}
	for _, addr := range slices.Sorted(maps.Keys(byAddr)) {
		v := byAddr[addr]
		s.views, s.own[v.Self] = append(s.views, v), v
	}
	return s
}

// merged returns the best knowledge about each member.
func (s *survey) merged() *View {
	trusted := slices.DeleteFunc(slices.Clone(s.views), func(v *View) bool { return len(v.Members[v.Self].Slots) == 0 })
	if len(trusted) == 0 {
		trusted = s.views
	}
	all := &View{Members: map[string]Member{}}
	for _, v := range trusted {
		all.Hostnames = all.Hostnames || v.Hostnames
		for id := range v.Members {
			if _, done := all.Members[id]; !done {
				m, at := s.role(id), s.location(id)
				m.IP, m.Hostname, m.Port, m.Connected, m.Failed = at.IP, at.Hostname, at.Port, at.Connected, s.failed(id)
				all.Members[id] = m
			}
		}
	}
	for _, v := range s.views {
		all.Moving = append(all.Moving, v.Moving...)
		if v.Gateway != "" && (all.Gateway == "" || v.Gateway == s.last.view.Gateway) {
			all.Gateway = v.Gateway
		}
	}
	return all
}

// reports returns what the other nodes say about a node.
func (s *survey) reports(id string) (all []Member) {
	for _, v := range s.views {
		if m, ok := v.Members[id]; ok && v.Self != id {
			all = append(all, m)
		}
	}
	return all
}

// role returns the report that decides a node's role and slots (rule 2).
func (s *survey) role(id string) Member {
	candidates := s.reports(id)
	if own := s.own[id]; own != nil {
		// A new replica takes its master's epoch, which may be lower than the one it had as an empty master.
		candidates = slices.DeleteFunc(candidates, func(m Member) bool { return m.Master == "" && len(m.Slots) == 0 })
		candidates = slices.Insert(candidates, 0, own.Members[id])
	} else if last := s.last.view.Members[id]; len(last.Slots) > 0 {
		candidates = append(candidates, last)
	}
	return slices.MaxFunc(candidates, func(a, b Member) int { return cmp.Compare(a.Epoch, b.Epoch) })
}

// isDisputed reports whether any other node disagrees about a node's master.
func (s *survey) isDisputed(id, master string) bool {
	return slices.ContainsFunc(s.reports(id), func(m Member) bool { return m.Master != master })
}

func (s *survey) failed(id string) bool {
	reports, votes := s.reports(id), 0
	for _, m := range reports {
		if m.Failed {
			votes++
		}
	}
	return votes > len(reports)/2
}

// location returns the report that decides a node's address (rule 5).
func (s *survey) location(id string) Member {
	last, reports := s.last.view.Members[id], s.reports(id)
	if v := s.byAddr[s.last.addrOf(id)]; v != nil && v.Self == id {
		last.Hostname = v.Members[id].Hostname
		return last
	}
	candidates := slices.DeleteFunc(slices.Clone(reports), func(m Member) bool { return !m.Connected })
	if own := s.own[id]; own != nil {
		candidates = append(candidates, own.Members[id])
	}
	for _, m := range slices.Concat(candidates, []Member{last}, reports) {
		if m.IP != "" {
			return m
		}
	}
	return last
}

// owners returns the masters of the merged view, and for each slot an index into them or NoShard (rule 3).
func (s *survey) owners(merged *View) (masters []string, owner *[Slots]int16) {
	for id, m := range merged.Members {
		if m.Master == "" {
			masters = append(masters, id)
		}
	}
	slices.SortFunc(masters, func(a, b string) int {
		return cmp.Or(cmp.Compare(merged.Members[b].Epoch, merged.Members[a].Epoch), cmp.Compare(a, b))
	})
	owner = unowned()
	for _, v := range slices.Concat([]*View{merged}, s.views) {
		for i, id := range masters {
			claimSlots(owner, v.Members[id].Slots, i)
		}
		if !slices.Contains(owner[:], NoShard) {
			break
		}
	}
	return masters, owner
}

func unowned() *[Slots]int16 { return (*[Slots]int16)(slices.Repeat([]int16{NoShard}, Slots)) }

// claimSlots gives a master those of the slots that have no owner yet.
func claimSlots(owner *[Slots]int16, spans [][2]int, master int) {
	for _, span := range spans {
		for slot := span[0]; slot <= span[1]; slot++ {
			if owner[slot] == NoShard {
				owner[slot] = int16(master)
			}
		}
	}
}

// isEmptyMaster reports whether a node itself says that it is a master without slots. Other nodes also say
// that of a dead master that has been replaced.
func (s *survey) isEmptyMaster(id string) bool {
	own := s.own[id]
	return own != nil && own.Members[id].Master == "" && len(own.Members[id].Slots) == 0
}

// addrOf returns the address at which to dial a node, or "" if none is known.
func (l *Layout) addrOf(id string) string {
	m := l.view.Members[id]
	if m.IP == "" {
		return ""
	}
	host, via := m.IP, ""
	if l.view.Hostnames && m.Hostname != "" {
		host = m.Hostname
	}
	if l.view.Gateway != "" && l.view.hasOwnPort(id) {
		via = l.view.Gateway
	}
	return l.addressMap.ToDialVia(net.JoinHostPort(host, m.Port), via)
}
