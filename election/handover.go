package election

import (
	"context"
	"slices"
	"strings"
	"time"

	"holdfast/backend/resp"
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
//  4. If no reach is greater, transfer to a sentinel with the same reach that has heard more proxies with a
//     floating address for proxiesSettle, and says that it could be elected. A leader can move the address
//     only to a proxy that it hears.
//  5. Otherwise transfer to one that is equal in both, and has been much nearer to a majority for
//     distancesSettle. Each step of a failover costs the leader that round trip.
//  6. Transfers are at least handoverPause apart, and go only to voters that confirm the log.
type handover struct {
	greater, hearsMore, nearer streak    // of rules 3 to 5
	last                       time.Time // when this sentinel last tried to transfer raft leadership
}

const (
	handoverPause = 10 * time.Second
	// proxiesSettle outlasts the final report of a sentinel that has stopped, and a proxy's attempts to reconnect.
	proxiesSettle = reportFresh + 2*tick
)

// streak records since when a condition has held without a break.
type streak struct{ since time.Time }

// lasts records whether the condition holds now, and reports whether it has done so for the given time.
func (s *streak) lasts(holds bool, atLeast time.Duration, now time.Time) bool {
	switch {
	case !holds:
		s.since = time.Time{}
	case s.since.IsZero():
		s.since = now
	}
	return holds && now.Sub(s.since) >= atLeast
}

// begin applies rule 6. It reports whether a transfer may begin now, and if so, records it.
func (h *handover) begin(now time.Time) bool {
	if !h.last.IsZero() && now.Sub(h.last) < handoverPause {
		return false
	}
	*h = handover{last: now}
	return true
}

// handOver transfers raft leadership to a sentinel that is better connected than this one. The
// handover type documents the rules.
func (l *loop) handOver(state *group.State, now time.Time) {
	h, own := &l.handover, l.ownReport(state, now)
	voters := l.members.voterIDs()
	greatest, equals := l.compareReach(state, own, inStep(state.SentinelIDs(), voters, l.s.raft.Behind()), now)
	hearMore, equals := compareHearing(own, equals, l.reports)
	nearest := l.reportedDistances(now).muchNearer(l.id, equals, voters)
	forReach := h.greater.lasts(greatest != "" && !own.Tilt, longestDownAfter(state)+l.slack(), now)
	forProxies := h.hearsMore.lasts(len(hearMore) > 0 && !own.Tilt, proxiesSettle+l.slack(), now)
	forDistance := h.nearer.lasts(nearest != "" && !own.Tilt, distancesSettle, now)
	switch {
	case forReach && h.begin(now):
		l.transfer(greatest, "reaches nodes that this one does not: "+beyond(l.reports[greatest], own))
	case greatest != "":
	case forProxies:
		h.hearsMore = streak{} // paces the questions while all refuse
		l.transferToFirstReady(hearMore, "hears more proxies than this one: check the firewall and the network of this machine")
	case forDistance && len(hearMore) == 0 && h.begin(now):
		l.transfer(nearest, "is much nearer to the other sentinels than this one: check the network of this machine")
	}
}

func longestDownAfter(state *group.State) (d time.Duration) {
	for _, g := range state.Groups {
		d = max(d, g.Settings.DownAfter)
	}
	return d
}

// compareReach looks at the candidates that could lead. It returns the one with the greatest reach, if that exceeds the
// leader's, and those whose reach equals the leader's.
func (l *loop) compareReach(state *group.State, own report, candidates []string, now time.Time) (greatest string, equals []string) {
	mine := reach(state, own)
	most := mine
	for _, id := range candidates {
		if !l.couldLead(id, now) {
			continue
		}
		switch n := reach(state, l.reports[id]); {
		case n > most:
			greatest, most = id, n
		case n == mine:
			equals = append(equals, id)
		}
	}
	return greatest, equals
}

// compareHearing returns the candidates that hear more proxies with a floating address than the leader, and those that
// hear as many.
func compareHearing(own report, candidates []string, reports map[string]report) (more, equals []string) {
	for _, id := range candidates {
		switch n := reports[id].Floating; {
		case n > own.Floating:
			more = append(more, id)
		case n == own.Floating:
			equals = append(equals, id)
		}
	}
	return more, equals
}

// inStep keeps the candidates that vote and confirm the log. One that does not may have a failed disk or raft port.
func inStep(candidates, voters, behind []string) []string {
	return slices.DeleteFunc(candidates, func(id string) bool {
		return !slices.Contains(voters, id) || slices.Contains(behind, id)
	})
}

// couldLead reports whether a follower has lately reported, and would do a leader's work.
func (l *loop) couldLead(id string, now time.Time) bool {
	r, known := l.reports[id]
	return known && now.Sub(r.at) < reportFresh && !r.Tilt && !l.seemsDeaf(id)
}

// seemsDeaf reports whether a follower would get no reports as the leader.
func (l *loop) seemsDeaf(id string) bool {
	return l.reports[id].Deaf || l.peers[id] != nil && l.peers[id].down
}

// transferToFirstReady asks the candidates whether they could be elected. A firewall that cuts off the proxies may also
// keep them from asking for votes, and a failed election would only interrupt the leases.
func (l *loop) transferToFirstReady(candidates []string, which string) {
	for _, id := range candidates {
		if p := l.peers[id]; p != nil {
			p.callSlow(askReady, func(_ resp.Value, err error) {
				if err == nil && l.leads() && l.handover.begin(time.Now()) {
					l.transfer(id, which)
				}
			})
		}
	}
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
	for _, name := range state.Names() { // in a fixed order, so that equal reports give exactly the same sum
		g := state.Groups[name]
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
