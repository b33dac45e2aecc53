package failover

import (
	"slices"
	"time"

	"holdfast/election/internal/group"
)

// A node may report that its data differs from the group's. As the master it would spread that data, but the report
// may be a false alarm, so it must cost neither a write nor a failover. The rules:
//
//  1. The choice takes another node that lacks none of its acknowledged writes, whatever their priorities
//     (withoutDiffering). That node must be up with a working disk, and not be the master that is being replaced.
//  2. After a restart, the choice waits up to restartGrace for nodes that are loading their files.
//  3. A switchover or replacement names such a replica only if no other is fit (candidate, bestHolder). The choice
//     then keeps it.
//  4. A switchover turns to such a replica if its candidate is gone, or has not caught up in half the time (fallback).

const restartGrace = 2 * time.Second

// withoutDiffering returns the node that takes the place of best by rule 1, or best, or the reason to wait.
func withoutDiffering(g *group.Group, a *Answers, sealed, damaged []sealedNode, best sealedNode, waited time.Duration) (sealedNode, string) {
	named := g.Opened.Epoch > 0 && best.addr == g.Attempt.Prefer && best.addr != g.Opened.Addr
	if !best.Differs || named || best.isParty(g) {
		return best, ""
	}
	others := slices.DeleteFunc(slices.Clone(sealed), func(n sealedNode) bool {
		healthy := n.eligible() && !n.down && a.node(n.addr).faultSince.IsZero()
		replaced := slices.Contains(g.Old, n.RunID) && n.addr != g.Attempt.Prefer && (g.Stall != nil || g.Attempt.Prefer != "")
		_, _, waits := firstHolders(g, a, n, slices.Concat(sealed, damaged), waited)
		return n.Differs || !healthy || replaced || waits != "" || !n.hasAcknowledgedOf(g, a, sealed, best)
	})
	loading := func(addr string) bool { return a.node(addr).starting(g.Epoch) }
	recovering := func(n sealedNode) bool { return n.Recovering }
	switch {
	case len(others) > 0:
		return slices.MaxFunc(others, func(x, y sealedNode) int { return better(g, x, y) }), ""
	case best.Restarted && waited < restartGrace && (slices.ContainsFunc(sealed, recovering) || slices.ContainsFunc(unsealed(g, sealed), loading)):
		return best, "waiting a moment for the nodes that are loading, because the data of " + best.addr + " differs from the group's"
	}
	return best, ""
}

// hasAcknowledgedOf reports whether n provably has every acknowledged write of best. If n is behind, too few
// holders must be missing or ahead of it to have acknowledged the rest, and the log must have the latest holders.
func (n sealedNode) hasAcknowledgedOf(g *group.Group, a *Answers, sealed []sealedNode, best sealedNode) bool {
	switch {
	case n.DataEpoch == 0 || n.foreign(g):
		return false
	case compareHistory(n, best) >= 0:
		return g.Opened.Epoch > 0 || n.continues(best)
	}
	current := best.DataEpoch == g.Opened.Epoch && !a.Restored && g.Attempt.Cause != group.ForPromise && len(best.holdersAfter(g)) == 0
	rest := slices.DeleteFunc(slices.Clone(sealed), func(o sealedNode) bool { return o.damaged() || compareHistory(o, n) > 0 })
	return current && g.Holders.N > 0 && mayReplace(g, a, rest, n)
}

// fallback returns the replica that a switchover takes instead of its candidate by rule 4. gone says that the
// candidate is gone.
func (s *step) fallback(gone bool) (to group.Master, found bool) {
	differs := func(addr string) bool { p := s.a.node(addr).probe; return p != nil && p.Differs }
	late := s.a.drained.epoch == s.g.Epoch && s.inPhase() > s.drainLimit()/2
	if s.g.Attempt.Named || !gone && !late || !slices.ContainsFunc(s.g.Others(), differs) {
		return to, false
	}
	target := func(addr string) group.Master {
		return group.Master{Addr: addr, RunID: s.runID(addr), Epoch: s.g.Epoch}
	}
	addr := s.candidate(func(addr string) bool {
		n := s.a.node(addr)
		return n.rested() && n.probe.CanLead() && (gone && addr != s.g.Candidate.Addr || late && s.confirmed(target(addr)))
	})
	if addr == "" {
		return to, false
	}
	return target(addr), true
}
