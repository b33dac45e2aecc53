package failover

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// born leads to the first epoch of these sentinels. The nodes may be new, or they may
// have had other sentinels, whose log is lost. The rules:
//
//  1. The group takes up the id that its nodes remember: they obey no other. If they differ,
//     an address leads to another group, and a majority of the known nodes decides.
//  2. While a node obeys other sentinels that still ask it, nothing is sealed. Silence
//     alone proves nothing, it may be a partition; so rule 3 or 4 has to hold as well.
//  3. When every known node has answered, nobody can hold more than they do.
//  4. Where the nodes remember the last (H, N), max(1, |H|-N+1) members of H are enough,
//     as for every other choice (choose). Those that may answer yet are waited for first.
//  5. The first epoch is above every epoch that a node has promised.
//
// An operator's FORCE goes ahead of rules 2 to 4.
func (s *step) born() {
	if reason := s.unusableNode(); reason != "" {
		s.explain(reason)
		return
	}
	switch ids := s.groupIDs(); {
	case len(ids) > 1:
		s.explain(s.differentGroups())
		return
	case len(ids) == 1 && ids[0] != s.g.ID:
		if s.connected() || s.inPhase() > max(time.Second, s.g.Settings.DownAfter) {
			s.commit(&group.Belong{ID: ids[0]})
		}
		return
	}
	if s.groupInDoubt() {
		s.explain(s.differentGroups())
		return
	}
	if addr := s.nodeOfOtherSentinels(); addr != "" {
		s.explain(addr + otherSentinelsText(s.g.Name))
		return
	}
	last := s.lastHolders()
	missing := s.silentNodes()
	switch {
	case len(missing) > 0 && !s.enough(last, missing):
		s.explain("the first master is chosen once every configured node has answered; no answer from " + strings.Join(missing, ", ") + wayOut(s.g, s.a, missing))
	case last != nil && !s.g.Holders.Same(last.N, last.Members):
		s.commit(&group.Belong{ID: s.g.ID, Holders: last})
	default:
		s.seal(s.promised()+1, group.ForBirth, s.g.Master.Addr, 0)
	}
}

// otherSentinelsText says what an operator can do about a node that obeys other sentinels.
func otherSentinelsText(name string) string {
	return " obeys other sentinels of this group, which are still running: stop either those or these. " +
		"Once the others are silent, these take over by themselves; SENTINEL FAILOVER " + name + " FORCE has them do so at once"
}

// unusableNode names a node that cannot take part, and says why; "" if all can.
func (s *step) unusableNode() string {
	for _, addr := range s.g.Addrs() {
		switch n := s.a.node(addr); {
		case n.authRejected != "":
			return addr + " refuses the sentinels' login (" + n.authRejected + "): set auth-pass and auth-user to a user with +@holdfast +ping +info"
		case n.plain:
			return addr + " is a plain Redis server"
		}
	}
	return ""
}

// groupIDs are the ids of the groups that the nodes belong to, sorted; only that of the majority,
// if there is one. New nodes get the id with which the group was created, so that one which was taken
// from a stranger in the meantime does not stay.
func (s *step) groupIDs() []string {
	ids := map[string]int{}
	for _, addr := range s.g.Addrs() {
		if h := s.a.node(addr).hello; h != nil && h.Group != "" {
			if ids[h.Group]++; ids[h.Group] > len(s.g.Nodes)/2 {
				return []string{h.Group}
			}
		}
	}
	if len(ids) == 0 && s.g.Founding != "" && s.connected() {
		return []string{s.g.Founding}
	}
	return slices.Sorted(maps.Keys(ids))
}

// groupInDoubt reports whether the nodes belong to different groups, and no majority accepts these
// sentinels. The majority may be the strangers, and FORCE would take them from their own sentinels.
func (s *step) groupInDoubt() bool {
	mixed, accepting := false, 0
	for _, addr := range s.g.Addrs() {
		switch n := s.a.node(addr); {
		case n.hello == nil || n.hello.Group == "":
		case n.hello.Group != s.g.ID:
			mixed = true
		case n.probe != nil && !n.obeysOthers:
			accepting++
		}
	}
	return mixed && accepting <= len(s.g.Nodes)/2
}

// differentGroups says which node belongs to which group.
func (s *step) differentGroups() string {
	var all []string
	for _, addr := range s.g.Addrs() {
		if h := s.a.node(addr).hello; h != nil && h.Group != "" {
			all = append(all, fmt.Sprintf("%s (id %.8s)", addr, h.Group))
		}
	}
	return "the nodes belong to different groups: " + strings.Join(all, ", ") + ". Correct the addresses or DNS records of the nodes"
}

// connected reports whether every known node has said who it is.
func (s *step) connected() bool {
	return !slices.ContainsFunc(s.g.Addrs(), func(addr string) bool { return s.a.node(addr).hello == nil })
}

// nodeOfOtherSentinels is the address of a node that obeys other sentinels; "" if none does.
func (s *step) nodeOfOtherSentinels() string {
	for _, addr := range s.g.Addrs() {
		if s.a.node(addr).obeysOthers {
			return addr
		}
	}
	return ""
}

// silentNodes are the addresses of the nodes that have not said what they have.
func (s *step) silentNodes() []string {
	return slices.DeleteFunc(s.g.Addrs(), func(addr string) bool {
		n := s.a.node(addr)
		return n.probe != nil || n.promised > 0
	})
}

// lastHolders is the pair (H, N) that had to confirm the newest data of the nodes. It is nil if
// no node remembers it, or if the log may not have it yet.
func (s *step) lastHolders() *group.Holders {
	if s.a.Level < group.LevelFounding {
		return nil
	}
	var newest *protocol.ProbeReply
	for _, addr := range s.g.Addrs() {
		p := s.a.node(addr).probe
		if p != nil && p.DataEpoch > 0 && (newest == nil || p.DataEpoch > newest.DataEpoch || p.DataEpoch == newest.DataEpoch && p.Offset > newest.Offset) {
			newest = p
		}
	}
	if newest == nil {
		return nil
	}
	n, members, ok := protocol.ReadHolders(newest.Holders)
	if !ok {
		return nil
	}
	slices.Sort(members)
	return &group.Holders{N: n, Members: members}
}

// enough reports whether rule 4 allows to go on without the missing nodes.
func (s *step) enough(last *group.Holders, missing []string) bool {
	if last == nil || last.N == 0 || s.inPhase() < s.g.Settings.DownAfter {
		return false
	}
	var members memberCount
	for _, addr := range s.g.Addrs() {
		if name := s.a.incarnation(s.g, addr); slices.Contains(missing, addr) {
			members.away = append(members.away, name)
		} else {
			members.here = append(members.here, name)
		}
	}
	return members.count(*last) >= needed(*last)
}
