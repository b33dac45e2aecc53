package verdict

import (
	"slices"
	"strings"
)

// leading returns the sentinel that says that it leads, or nil. If several do, it returns the one of the latest term.
func leading(all []Sentinel) (leader *Sentinel) {
	for i := range all {
		s := &all[i]
		if s.id() == "" || s.id() != s.Info["holdfast_raft_leader"] {
			continue
		}
		if leader == nil || s.Info.Int("holdfast_raft_term") > leader.Info.Int("holdfast_raft_term") {
			leader = s
		}
	}
	return leader
}

// unproven returns why there is no evidence that the leader can commit, or "". Only the leader has that evidence, and
// it reports a problem when it has tried in vain.
func (g *group) unproven() string {
	switch leader := leading(g.Sentinels); {
	case leader == nil:
		return "the leading sentinel does not answer"
	case leader.Info["holdfast_raft_committed"] == "0":
		return "the leading sentinel " + leader.id() + " has not committed anything since its election"
	}
	return ""
}

// isBehind reports whether the leader says that a voter does not receive its log.
func isBehind(id string, all []Sentinel) bool {
	leader := leading(all)
	return leader != nil && slices.Contains(strings.Fields(leader.Info["holdfast_raft_behind"]), id)
}
