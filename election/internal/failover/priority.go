package failover

import (
	"slices"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// checkPassedOver decides whether best may become the master although a node with priority 0 has more data. An operator
// can give that priority to the master or to a holder at any time. The answer of such a node proves that the
// acknowledged writes exist, but not that best has them. The results are those of mayChoose.
func checkPassedOver(g *group.Group, a *Answers, sealed []sealedNode, best sealedNode, waited time.Duration) (loss, reason string) {
	if g.Holders.N == 0 && !lowered(g) || g.Opened.Epoch > 0 && a.drained.into(g, best) {
		return "", ""
	}
	ahead := func(n sealedNode) bool { return compareHistory(n, best) > 0 && !n.foreign(g) }
	rest := slices.DeleteFunc(slices.Clone(sealed), ahead)
	for _, n := range sealed {
		if n.priority != 0 || !n.CanLead() || !ahead(n) || n.isDispensable(g, a, rest, best, waited) {
			continue
		}
		if loss = overruled(g, waited); loss != "" {
			return loss, ""
		}
		return "", n.addr + " may have acknowledged writes that " + best.addr + " lacks" + missing(g, a, sealed) + priorityAdvice(g, n)
	}
	return "", ""
}

// isDispensable reports whether best provably has every acknowledged write, although n has more data. The proof may use
// only rest, the nodes that are no further than best. If the raft log is outdated, the stream of n names later holders.
func (n sealedNode) isDispensable(g *group.Group, a *Answers, rest []sealedNode, best sealedNode, waited time.Duration) bool {
	members := countMembers(g, a, rest)
	unmet := func(h group.Holders) bool { return h.N == 0 || members.count(h) < needed(h) }
	if !isSafe(doubtLog(g, a, rest, waited)) || !hasOldMaster(g, a, rest) && slices.ContainsFunc(n.holdersAfter(g), unmet) {
		return false
	}
	// A lowered master that has lost power may be chosen, but n may have the end that its file has lost.
	proven := isSafe(mayChoose(g, a, rest, waited)) && isSafe(checkSuccessor(g, a, rest, best, waited))
	return proven || g.Master.Epoch > g.Opened.Epoch && hasAllOfChosen(g, best)
}

func isSafe(loss, reason string) bool { return loss == "" && reason == "" }

// priorityAdvice tells the operator what to do about n, which has data that no candidate has.
func priorityAdvice(g *group.Group, n sealedNode) string {
	return ". Give " + n.addr + " a replica-priority above 0, or run SENTINEL FAILOVER " + g.Name +
		protocol.PhraseForce + " on any sentinel: the group then loses the writes that only this node has"
}
