package group

import (
	"maps"
	"net"
	"slices"
)

// maxDeparted limits how many removed sentinels the state remembers.
const maxDeparted = 256

// HasDeparted reports whether a Leave entry has removed the sentinel with this raft ID, and no Join entry
// has registered it since.
func (s *State) HasDeparted(id string) bool { return slices.Contains(s.Departed, id) }

// IsRetired reports whether the node with this address and persistent ID belongs to a removed machine.
func (g *Group) IsRetired(addr, nodeID string) bool { return nodeID != "" && g.Retired[addr] == nodeID }

// depart records the removal of a sentinel, so that it can learn of it when it returns.
func (t *turn) depart(gone Sentinel) {
	if len(t.state.Departed) == maxDeparted {
		t.forgetDeparture(t.state.Departed[0])
	}
	t.state.Departed = append(slices.Clone(t.state.Departed), gone.ID)
	if hostOf(gone.Addr) != gone.ID { // only `holdfast serve` names a sentinel after its host, and removes whole machines
		return
	}
	t.editRetired(func(g *Group, retired map[string]string) {
		for addr, n := range g.Nodes {
			if hostOf(addr) == gone.ID && n.ID != "" {
				retired[addr] = n.ID
			}
		}
	})
}

// forgetDeparture undoes depart.
func (t *turn) forgetDeparture(id string) {
	if !t.state.HasDeparted(id) {
		return
	}
	t.state.Departed = slices.DeleteFunc(slices.Clone(t.state.Departed), func(other string) bool { return other == id })
	t.editRetired(func(_ *Group, retired map[string]string) {
		maps.DeleteFunc(retired, func(addr, _ string) bool { return hostOf(addr) == id })
	})
}

// editRetired lets edit change a copy of each group's Retired, because earlier states share the map.
func (t *turn) editRetired(edit func(g *Group, retired map[string]string)) {
	for name, g := range t.state.Groups {
		retired := map[string]string{}
		maps.Copy(retired, g.Retired)
		if edit(g, retired); maps.Equal(retired, g.Retired) {
			continue
		}
		g = g.clone()
		if g.Retired = retired; len(retired) == 0 {
			g.Retired = nil // as after a snapshot
		}
		t.state.Groups[name] = g
	}
}

func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr)
	return host
}
