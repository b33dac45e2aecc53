package failover

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// Before a group's first master, each node may have data of another origin, so epochs and offsets do not
// say which data is best. The nodes are compared by their histories instead (protocol.DataSet):
//
//  1. The first master is a node whose data contains that of every other node. Among several, the
//     preferred one wins.
//  2. If there is none, the group waits for the operator. With SENTINEL FAILOVER FORCE it takes the
//     configured master if that has data, and otherwise the node with the most keys. The other nodes save
//     their data before they replace it.
//  3. A node that is still loading is waited for, because its data cannot be compared yet.
//  4. A process that was chosen is chosen again if its promotion is repeated. The operator's decision
//     would otherwise be forgotten.
//
// The rules do not apply if a node is a holder of a master that earlier sentinels chose, because that
// master's history is then the group's. Nor can they apply if a node is too old to describe its data.

// firstStart is the nodes of a group that has never had a master.
type firstStart struct {
	g     *group.Group
	nodes []sealedNode
}

// applies reports whether the rules above decide. h is the holders that the nodes remember.
func (f firstStart) applies(h group.Holders) bool {
	return f.g.Opened.Epoch == 0 && !slices.ContainsFunc(f.nodes, func(n sealedNode) bool { return !n.Data.Known || h.Has(n.Incarnation) })
}

// pick returns the first master among the candidates, or the reason to wait. loss is set if the operator
// has chosen among different data.
func (f firstStart) pick(candidates []sealedNode) (best sealedNode, loss, reason string) {
	if i := slices.IndexFunc(candidates, func(n sealedNode) bool { return n.RunID == f.g.Master.RunID }); i >= 0 {
		return candidates[i], "", ""
	}
	if complete := slices.DeleteFunc(slices.Clone(candidates), f.lacksData); len(complete) > 0 {
		return slices.MaxFunc(complete, func(a, b sealedNode) int {
			return cmp.Or(compareBool(a.addr == f.g.Attempt.Prefer, b.addr == f.g.Attempt.Prefer), better(f.g, a, b))
		}), "", ""
	}
	best = slices.MaxFunc(candidates, func(a, b sealedNode) int {
		configured := func(n sealedNode) bool { return n.addr == f.g.Master.Addr && n.Data.Keys > 0 }
		return cmp.Or(compareBool(configured(a), configured(b)), cmp.Compare(a.Data.Keys, b.Data.Keys), cmp.Compare(b.addr, a.addr))
	})
	if f.g.Attempt.Cause == group.ForForce {
		return best, "forced by an operator, although the nodes have different data", ""
	}
	return sealedNode{}, "", f.differentData(best)
}

// lacksData reports whether another node has data that n does not contain.
func (f firstStart) lacksData(n sealedNode) bool {
	return slices.ContainsFunc(f.nodes, func(other sealedNode) bool { return !n.contains(other) })
}

// differentData names the nodes that have data, and says how to continue. FORCE would choose forced.
func (f firstStart) differentData(forced sealedNode) string {
	var all []string
	for _, n := range f.nodes {
		switch {
		case n.Data.Keys == 0:
		case n.priority == 0:
			all = append(all, fmt.Sprintf("%s (%d keys; its replica-priority of 0 keeps it from becoming the master)", n.addr, n.Data.Keys))
		default:
			all = append(all, fmt.Sprintf("%s (%d keys)", n.addr, n.Data.Keys))
		}
	}
	return fmt.Sprintf("no first master can be chosen, because the nodes have different data: %s. "+
		"Stop each node whose data you do not want, move its snapshot and append-only files aside, and start it again. "+
		"Or run SENTINEL FAILOVER %s"+protocol.PhraseForce+" on any sentinel: %s becomes the master, and the others keep their data in a directory named unused-data-…",
		strings.Join(all, ", "), f.g.Name, forced.addr)
}

// contains reports whether other loses nothing by becoming a replica of n. A node without keys has nothing
// to lose, unless it has deleted the keys that n still has.
func (n sealedNode) contains(other sealedNode) bool {
	return n.continues(other) || other.Data.Keys == 0 && (n.Data.Keys == 0 || !other.continues(n))
}

// continues reports whether n has the history of other, up to other's position or further.
func (n sealedNode) continues(other sealedNode) bool {
	reaches := func(id string) bool {
		return id != "" && (id == n.Data.ID && other.Offset <= n.Offset || id == n.Data.FormerID && other.Offset <= n.Data.FormerUntil)
	}
	if n.DataEpoch > 0 && n.Data.Lineage == other.Data.Lineage { // an earlier group has ordered these histories
		return compareHistory(n, other) >= 0
	}
	return reaches(other.Data.ID) || other.Offset <= other.Data.FormerUntil && reaches(other.Data.FormerID)
}

// blank reports whether the node is known to have neither data nor a part in any group's history.
func (n sealedNode) blank() bool {
	return n.Data.Known && n.Data.Keys == 0 && n.DataEpoch == 0 && !n.Recovering
}

// brought reports whether the node's data has the number of one of the group's epochs, but not that
// epoch's replication ID: its files came from another group. A holder or old master is exempt, because its
// ID may have changed with failovers that did not complete.
func (n sealedNode) brought(g *group.Group) bool {
	if !n.Data.Known || n.Recovering || g.Holders.Has(n.Incarnation) || slices.Contains(g.Old, n.RunID) {
		return false
	}
	numbered := func(s group.Start) bool { return s.Epoch == n.DataEpoch && s.ReplID != "" }
	named := func(s group.Start) bool {
		return s.ReplID != "" && (s.ReplID == n.Data.ID || s.ReplID == n.Data.FormerID)
	}
	return slices.ContainsFunc(g.Starts, numbered) && !slices.ContainsFunc(g.Starts, named)
}

// dataObstacle returns why the nodes' PROBE replies allow no first master yet, or "". The choice checks
// the same after SEAL; checking first lets a master that already has clients serve them meanwhile. last is
// the holders that the nodes remember, or nil.
func (s *step) dataObstacle(last *group.Holders) string {
	f := firstStart{g: s.g}
	for _, addr := range s.g.Addrs() {
		n := s.a.node(addr)
		if n.probe == nil || n.probe.Promised > 0 {
			return ""
		}
		f.nodes = append(f.nodes, sealedNode{addr: addr, priority: n.probe.Priority, SealReply: n.probe.SealReply})
	}
	candidates := slices.DeleteFunc(slices.Clone(f.nodes), func(n sealedNode) bool { return !n.eligible() })
	if len(candidates) == 0 || !f.applies(*cmp.Or(last, &s.g.Holders)) {
		return ""
	}
	_, _, reason := f.pick(candidates)
	return reason
}

// compareBool orders false before true.
func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}
