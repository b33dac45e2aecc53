package election

import (
	"context"
	"slices"
	"strings"
	"time"

	"holdfast/election/internal/group"
)

// handover decides when to transfer raft leadership to another sentinel. Only the leader sends
// commands to nodes, so a leader that cannot contact a node can block a failover, or a change to the
// set of replicas that acknowledge writes. Each sentinel therefore gets a score, its "reach", for the
// nodes that it can contact. The rules:
//
//  1. Transfer to the sentinel with the greatest reach, and only if it exceeds the leader's. This keeps
//     leadership from flapping between two sides of a partition.
//  2. Reach is summed over the monitored groups. In a group with a serving master, only the master
//     counts. In other groups every node counts, but a node that has the acknowledged writes (an old
//     master, or a replica that acknowledges writes) outweighs all ordinary nodes together.
//  3. Another sentinel's reach must exceed the leader's for down-after-milliseconds, because sentinels
//     detect a failure at different times. On slow or lossy links it must do so for longer.
//  4. Transfers are at least handoverPause apart.
type handover struct {
	since time.Time // since when another sentinel has reached more nodes than this one; zero if none does
	last  time.Time // when this sentinel last tried to transfer raft leadership
}

const handoverPause = 10 * time.Second

// due reports whether to transfer raft leadership now. The argument "better" is true if another
// sentinel can contact more nodes than this one. The argument "patience" is how long that must have
// been so. Transfers are also at least handoverPause apart.
func (h *handover) due(better bool, patience time.Duration, now time.Time) bool {
	switch {
	case !better:
		h.since = time.Time{}
	case h.since.IsZero():
		h.since = now
	}
	if !better || now.Sub(h.since) < patience || !h.last.IsZero() && now.Sub(h.last) < handoverPause {
		return false
	}
	h.since, h.last = time.Time{}, now
	return true
}

// handOver transfers raft leadership to a sentinel that reaches more of the required nodes than this
// one. The handover type documents the rules.
func (l *loop) handOver(state *group.State, now time.Time) {
	own := l.ownReport(state, now)
	mine := reach(state, own)
	successor, most := "", mine
	for _, id := range state.SentinelIDs() {
		r, known := l.reports[id]
		if n := reach(state, r); known && !r.Tilt && !l.seemsDeaf(id) && now.Sub(r.at) < reportFresh && n > most {
			successor, most = id, n
		}
	}
	patience := time.Duration(0)
	for _, g := range state.Groups {
		patience = max(patience, g.Settings.DownAfter)
	}
	if !l.handover.due(successor != "" && !own.Tilt, patience+l.slack(), now) {
		return
	}
	l.transfer(successor, "reaches nodes that this one does not: "+beyond(l.reports[successor], own))
}

// seemsDeaf reports whether a follower would get no reports as the leader.
func (l *loop) seemsDeaf(id string) bool {
	return l.reports[id].Deaf || l.peers[id] != nil && l.peers[id].down
}

func (l *loop) transfer(successor, which string) {
	l.log.Warn("Transferring leadership to sentinel " + successor + ", which " + which)
	l.start(func(context.Context) {
		if err := l.raft.Transfer(successor); err != nil {
			l.log.Info("Cannot transfer leadership: " + err.Error())
		}
	})
}

// reportFresh is the maximum age of a sentinel's status report for that sentinel to be considered as
// the next leader, and for the versions in it to count.
const reportFresh = 4 * tick

// reach scores how well the sentinel that sent report r can contact the nodes that a leader needs.
// Each group adds between 0 and 1. A group with a serving master adds 1 if that sentinel sees the
// master as up. A group without one adds the fraction of its nodes that the sentinel can contact, as
// weighted by reachOfNodes.
func reach(state *group.State, r report) (sum float64) {
	for name, g := range state.Groups {
		if !g.Serving() {
			sum += reachOfNodes(g, r.Reached[name])
			continue
		}
		if v := r.Verdicts[name]; v.RunID == g.Master.RunID && !v.Down {
			sum++
		}
	}
	return sum
}

// reachOfNodes returns the weighted fraction of the group's nodes that are in addrs. Nodes that have
// the acknowledged writes (old masters and the replicas that acknowledge writes) each outweigh all
// ordinary nodes together.
func reachOfNodes(g *group.Group, addrs []string) float64 {
	var reached, all int
	for addr, n := range g.Nodes {
		weight := 1
		if g.Holders.Has(n.Incarnation) || n.RunID != "" && slices.Contains(g.Old, n.RunID) {
			weight = len(g.Nodes)
		}
		all += weight
		if slices.Contains(addrs, addr) {
			reached += weight
		}
	}
	return float64(reached) / float64(max(all, 1))
}

// beyond returns the comma-separated addresses of the nodes that are reachable according to the first
// sentinel's report but not the second's.
func beyond(one, other report) string {
	var addrs []string
	for name, reached := range one.Reached {
		for _, addr := range reached {
			if !slices.Contains(other.Reached[name], addr) {
				addrs = append(addrs, addr)
			}
		}
	}
	slices.Sort(addrs)
	return strings.Join(slices.Compact(addrs), ", ")
}

// resignLimit is how long a leader that shuts down tries to transfer leadership. If that fails, the other
// sentinels hold an election when they miss its heartbeats.
const resignLimit = time.Second

// resign transfers leadership before a shutdown. It does nothing on a follower.
func (s *Sentinel) resign() {
	if !s.raft.IsLeader() {
		return
	}
	var successors []string
	s.loop.look(func(l *loop) { successors = l.successors() })
	if err := s.raft.Resign(successors, resignLimit); err != nil {
		s.log.Info("Cannot transfer leadership before shutdown: " + err.Error())
	}
}

// successors returns the IDs of the other voters that are not deaf, those that have reported most recently first.
// Raft alone would pick by the length of the log, and so might pick a sentinel that has already stopped.
func (l *loop) successors() (ids []string) {
	for _, m := range l.members.voters {
		if m.ID != l.id && !l.reports[m.ID].Deaf {
			ids = append(ids, m.ID)
		}
	}
	slices.SortFunc(ids, func(a, b string) int { return l.reports[b].at.Compare(l.reports[a].at) })
	return ids
}
