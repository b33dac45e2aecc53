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

// born starts the selection of the first master of a newly created group. The nodes may be new, or may
// have had earlier sentinels whose raft log was lost. The rules:
//
//  1. The group adopts the ID that its nodes have stored, because they accept no other. If they disagree,
//     some address points to another group, and the majority of known nodes decides.
//  2. No node is sealed while a different set of sentinels still controls and probes one of the nodes. If their probes
//     stop, the cause could be a network partition, so rule 3 or 4 must hold as well.
//  3. The selection may begin once every known node has replied and loaded its files, because no other
//     node can have more data. The master and the replicas of a known node become known too
//     (relatives.go), and the nodes must not have different data (firstmaster.go).
//  4. If the nodes remember that N of the replicas in the set H last had to acknowledge each write,
//     replies from max(1, |H|-N+1) members of H are enough, because one of them has every acknowledged
//     write. The leading sentinel first waits for nodes that may still reply.
//  5. The first master's epoch is higher than any epoch that a node has accepted.
//
// With SENTINEL FAILOVER FORCE, an operator can have the first master chosen without waiting for other
// sentinels to stop or for more nodes to reply (rules 2 to 4).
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
	missing, loading := s.silentNodes(), s.loadingNodes()
	if len(missing) == 0 && s.addsRelatives() {
		return
	}
	switch obstacle := s.dataObstacle(last); {
	case len(missing) > 0 && !s.enough(last, missing):
		s.explain("the first master is chosen once every configured node has answered; no answer from " + strings.Join(missing, ", ") + recoveryAdvice(s.g, s.a, missing) +
			". If an address has never had a node of this group, run SENTINEL RESET " + s.g.Name + " ADDRESS")
	case len(loading) > 0 && !s.enough(last, slices.Concat(missing, loading)):
		s.explain("the first master is chosen once " + loading[0] + " has loaded its files")
	case obstacle != "":
		s.explain(obstacle)
	case last != nil && !s.g.Holders.Same(last.N, last.Members):
		s.commit(&group.Belong{ID: s.g.ID, Holders: last})
	default:
		s.seal(s.promised()+1, group.ForBirth, s.actingMaster(), 0)
	}
}

// otherSentinelsText explains what an operator can do about a node that obeys other sentinels.
func otherSentinelsText(name string) string {
	return " obeys other sentinels of this group, which are still running: stop either those or these. " +
		"Once the others stop, these take over automatically; SENTINEL FAILOVER " + name + protocol.PhraseForce + " takes over immediately"
}

// unusableNode returns a message about a node that the sentinels cannot manage, because it refuses
// their login or is a plain Redis server. It returns "" if there is no such node.
func (s *step) unusableNode() string {
	for _, addr := range s.g.Addrs() {
		switch n := s.a.node(addr); {
		case n.authRejected != "":
			return addr + " refuses the sentinels' login (" + n.authRejected + "): set auth-pass and auth-user to a user with +@holdfast +ping +info"
		case n.plain:
			return addr + " is a plain Redis server: the sentinels wait until no node replicates from it, and SENTINEL RESET " + s.g.Name + " has dropped it or a Holdfast node has replaced it"
		}
	}
	return ""
}

// groupIDs returns the group IDs that the nodes report, sorted. If a majority reports the same ID, it
// returns only that ID. If all nodes are connected and none has an ID, it returns the ID with which
// the group was created. This discards an ID that was wrongly adopted from a node of another group.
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

// groupInDoubt reports whether it is unclear which group the configured nodes belong to. That is so if
// some node belongs to another group, and no majority of the nodes accepts these sentinels. SENTINEL
// FAILOVER FORCE could then take the nodes of an unrelated group away from their own sentinels.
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

// differentGroups explains which node belongs to which group.
func (s *step) differentGroups() string {
	var all []string
	for _, addr := range s.g.Addrs() {
		if h := s.a.node(addr).hello; h != nil && h.Group != "" {
			all = append(all, fmt.Sprintf("%s (id %.8s)", addr, h.Group))
		}
	}
	return "the nodes belong to different groups: " + strings.Join(all, ", ") + ". Correct the addresses or DNS records of the nodes"
}

// connected reports whether every known node has identified itself.
func (s *step) connected() bool {
	return !slices.ContainsFunc(s.g.Addrs(), func(addr string) bool { return s.a.node(addr).hello == nil })
}

// nodeOfOtherSentinels returns the address of a node that obeys other sentinels, or "" if none does.
func (s *step) nodeOfOtherSentinels() string {
	for _, addr := range s.g.Addrs() {
		if s.a.node(addr).obeysOthers {
			return addr
		}
	}
	return ""
}

// silentNodes returns the addresses of the nodes that have not reported their replication state.
func (s *step) silentNodes() []string {
	return slices.DeleteFunc(s.g.Addrs(), func(addr string) bool {
		n := s.a.node(addr)
		return n.probe != nil || n.promised > 0
	})
}

// loadingNodes returns the addresses of the nodes that are loading their files.
func (s *step) loadingNodes() []string {
	return slices.DeleteFunc(s.g.Addrs(), func(addr string) bool { return !s.a.node(addr).loadsFiles() })
}

// lastHolders returns which replicas, and how many of them, had to acknowledge writes, as remembered
// by the node with the newest data. It returns nil if that node does not remember, or if the raft log
// format is too old to store the result. A node that never had sentinels is skipped: its data is a backup,
// whose holders are not among these nodes. So is a node that was loading its files: it has reported the
// holders of some earlier time.
func (s *step) lastHolders() *group.Holders {
	if s.a.Level < group.LevelFounding {
		return nil
	}
	var newest *protocol.ProbeReply
	for _, addr := range s.g.Addrs() {
		p := s.a.node(addr).probe
		if p == nil || p.Loading && p.Link != protocol.LinkSync {
			continue
		}
		if p.Promised > 0 && p.DataEpoch > 0 && (newest == nil || p.DataEpoch > newest.DataEpoch || p.DataEpoch == newest.DataEpoch && p.Offset > newest.Offset) {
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

// enough reports whether the first master may be chosen although the nodes in missing have not
// replied. The parameter last lists the replicas that had to acknowledge the latest writes. So many of
// these must have replied that at least one reply comes from a replica with every acknowledged write.
// The down-after time must also have passed.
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
