package failover

import (
	"slices"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// A raft log that was restored from a backup may name holders that were replaced since, even within one
// epoch. A choice that counted only these would miss writes. The rules:
//
//  1. A master that has a newer version of the holders than the log ever assigned shows that the log is out
//     of date. The leader begins a new epoch, in which both agree again. So it does if the master has a
//     grant of the floating address that the log lacks, because the master would refuse the log's holder.
//  2. The replication stream records each change of the holders, and a node reports the last one in its reply
//     to SEAL. If the node with the most data has holders that come after the log's, or that the log does
//     not know, enough of these must have sealed as well. The old master can stand in for them only if the
//     data is of its epoch.
//  3. A log that is known to be a copy (Answers.Restored) proves nothing about the holders: its own may have
//     stopped before they were replaced. Only the old master counts.
//  4. If rule 2 or 3 is not met, the choice waits until every node has sealed or an operator forces it.
//     Possible data loss is then announced.

// aheadOfLog reports whether the serving master has holders or a grant that the raft log never had (rule 1).
func (n *node) aheadOfLog(g *group.Group) bool {
	if !n.masterOf(g) {
		return false
	}
	p := n.probe
	return max(p.HoldersVersion, p.HoldersPending) > g.LastVersion || p.Grant.IsMissingFrom(g.Grant(), g.Epoch)
}

// doubtLog applies rules 2 to 4 to a choice that the raft log allows. Its results are those of mayChoose.
func doubtLog(g *group.Group, a *Answers, sealed []sealedNode, waited time.Duration) (loss, reason string) {
	members := countMembers(g, a, sealed)
	unmet := func(h group.Holders) bool { return h.N == 0 || members.count(h) < needed(h) }
	unproven := a.Restored && g.Opened.Epoch > 0 && g.Holders.N > 0 && !hasOldMaster(g, a, sealed)
	if !unproven && !slices.ContainsFunc(laterHolders(g, a, sealed), unmet) {
		return "", ""
	}
	const outdated = "the sentinels' log is out of date, perhaps restored from a backup"
	if len(sealed) == len(g.Nodes) || overruled(g, waited) != "" {
		return outdated, ""
	}
	return "", "promotion = safe: waiting for replicas, because the holders may have changed: " + outdated +
		missing(g, a, sealed) + recoveryAdvice(g, a, unsealed(g, sealed))
}

// laterHolders returns the holders that may have replaced those of the raft log, according to the node with
// the most data.
func laterHolders(g *group.Group, a *Answers, sealed []sealedNode) []group.Holders {
	own := slices.DeleteFunc(slices.Clone(sealed), func(n sealedNode) bool { return n.foreign(g) })
	if g.Opened.Epoch == 0 || len(own) == 0 {
		return nil
	}
	newest := slices.MaxFunc(own, compareHistory)
	switch {
	case newest.DataEpoch > g.Opened.Epoch:
		return parseHolders(newest.Data.Holders)
	case newest.DataEpoch < g.Opened.Epoch, hasOldMaster(g, a, sealed):
		return nil
	case g.Holders.N == 0: // a replica may have missed that change, and the choice announces a loss anyway
		return nil
	}
	return newest.holdersAfter(g)
}

// holdersAfter returns the holders that the node's stream names after those of the raft log.
func (n sealedNode) holdersAfter(g *group.Group) []group.Holders {
	told := parseHolders(n.Data.Holders)
	return told[1+slices.IndexFunc(told, func(h group.Holders) bool { return g.Holders.Same(h.N, h.Members) }):]
}

// hasOldMaster reports whether an old master has sealed with all its data.
func hasOldMaster(g *group.Group, a *Answers, sealed []sealedNode) bool {
	return oldSealed(g, sealed) != nil || restartedMaster(g, a, sealed) != nil
}

// parseHolders reads protocol.DataSet.Holders, oldest first. A master that never served has none.
func parseHolders(text string) (all []group.Holders) {
	for parts := strings.Split(text, ":")[1:]; len(parts) >= 2; parts = parts[2:] {
		if n, members, ok := protocol.ReadHolders("0:" + parts[0] + ":" + parts[1]); ok {
			all = append(all, group.Holders{N: n, Members: slices.Sorted(slices.Values(members))})
		}
	}
	return all
}

// countMembers sorts the incarnations of the group's nodes by whether they have sealed.
func countMembers(g *group.Group, a *Answers, sealed []sealedNode) (members memberCount) {
	for _, n := range sealed {
		members.here = append(members.here, n.Incarnation)
	}
	for _, addr := range unsealed(g, sealed) {
		members.away = append(members.away, a.incarnation(g, addr))
	}
	return members
}
