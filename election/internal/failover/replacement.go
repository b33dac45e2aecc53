package failover

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"holdfast/election/internal/group"
)

// replacement returns the command that replaces a stalled master, or why there is none.
func (s *step) replacement(f *stall) (c group.Command, obstacle string) {
	g := s.g
	switch left := s.a.backoff.left(s.now); {
	case f.obstacle != "":
		return nil, f.obstacle
	case s.a.Level < group.LevelProgress:
		return nil, "not every sentinel has been upgraded"
	case f.slow && left > 0:
		return nil, fmt.Sprintf("the previous master was slow too, so the next failover for slowness waits for %v (SENTINEL FAILOVER %s does not)",
			left.Truncate(time.Second)+time.Second, g.Name)
	}
	why := &group.Stall{Kind: f.kind, Reason: f.reason}
	if f.slow {
		why.Backoff = s.a.backoff.next(s.now)
	}
	fit := func(addr string) bool { return s.healthier(addr, f) }
	if to := s.candidate(func(addr string) bool { return fit(addr) && s.acknowledges(addr) }); to != "" && f.kind != group.Stuck && g.Next == nil {
		return &group.Switch{Epoch: g.Epoch, Candidate: group.Master{Addr: to, RunID: s.runID(to), Epoch: g.Epoch}, Stall: why}, ""
	}
	to := s.bestHolder(fit)
	if to == "" {
		return nil, "no replica with the current data is shown to be healthier"
	}
	if obstacle := s.needsMaster(f); obstacle != "" {
		return nil, obstacle
	}
	return &group.Seal{From: g.Epoch, Epoch: g.Epoch + 1, Cause: group.ForAsked, Prefer: to, Stall: why}, ""
}

// canSeal reports whether a replica would answer SEAL now, and could confirm the next master's barrier.
func (s *step) canSeal(addr string) bool {
	n := s.a.node(addr)
	return n.answers(s.now) && n.probe.Priority != 0 && !n.probe.Loading && n.probe.CanLead() && !n.probe.Vitals.Blocked() && n.probe.Disk.Fault == ""
}

// couldServe reports whether a replica's own recent word shows that it could be a master.
func (s *step) couldServe(addr string) bool {
	return s.canSeal(addr) && s.a.node(addr).probe.Vitals.Known
}

// healthier reports whether a replica would serve better than the stalled master. A slow replica is better
// than a closed port, and a disk that failed recently matters only while the master still serves.
func (s *step) healthier(addr string, f *stall) bool {
	n := s.a.node(addr)
	return s.couldServe(addr) && slices.Contains(f.reached, addr) &&
		(!f.slow || n.probe.Vitals.Healthy()) && (f.kind != group.Throttled || n.rested())
}

// bestHolder returns the fit member of H with the most data, "" if there is none.
func (s *step) bestHolder(fit func(addr string) bool) string {
	may := slices.DeleteFunc(s.g.Others(), func(addr string) bool {
		return !fit(addr) || !s.g.Holders.Has(s.incarnation(addr)) || s.a.node(addr).probe.DataEpoch != s.g.Epoch
	})
	if len(may) == 0 {
		return ""
	}
	return slices.MinFunc(may, func(x, y string) int {
		p, q := s.a.node(x).probe, s.a.node(y).probe
		return cmp.Or(cmp.Compare(q.Offset, p.Offset), cmp.Compare(p.Priority, q.Priority))
	})
}

// needsMaster says why the group cannot continue without the master's help; "" if it can.
func (s *step) needsMaster(f *stall) string {
	g := s.g
	var members memberCount
	for _, addr := range g.Others() {
		if s.canSeal(addr) {
			members.here = append(members.here, s.incarnation(addr))
		} else {
			members.away = append(members.away, s.a.incarnation(g, addr))
		}
	}
	switch {
	case !mayGoUndrained(g, f.kind):
		return "it has acknowledged writes that no replica is known to have"
	case g.Holders.N > 0 && members.count(g.Holders) < needed(g.Holders):
		return "too few replicas answer to be sure that no acknowledged write is lost"
	case g.Settings.Strict && len(members.here) <= g.Settings.WriteAcks:
		return fmt.Sprintf("the next master would have too few replicas for write-acks %d", g.Settings.WriteAcks)
	}
	return ""
}

// mayGoUndrained reports whether a stalled master may be replaced although it has not drained. With N = 0
// that loses writes, which is acceptable only if write-acks is 0 and the master serves nobody.
func mayGoUndrained(g *group.Group, kind group.StallKind) bool {
	return g.Holders.N > 0 || g.Settings.WriteAcks == 0 && kind != group.Throttled
}

// withoutStalled corrects the choice of a master that is being replaced for a stall. If that one has
// sealed, it usually has the highest offset, from writes that it could not get acknowledged. It is passed
// over if the group could have chosen had it died:
//
//  1. Enough members of H have sealed (choose, rule 1), and the successor has all that they have. The
//     choice waits for members that may still answer.
//  2. Or write-acks is 0. choose announces the loss.
func withoutStalled(g *group.Group, a *Answers, sealed []sealedNode, best sealedNode, waited time.Duration) (sealedNode, string) {
	if g.Stall == nil || best.RunID != g.Opened.RunID || g.Attempt.Prefer == best.addr {
		return best, ""
	}
	rest := slices.DeleteFunc(slices.Clone(sealed), func(n sealedNode) bool { return n.addr == best.addr })
	switch next, reason := pick(g, rest); {
	case reason == "" && mayStandIn(g, a, rest, next):
		return next, ""
	case moreMayCome(g, a, sealed, waited):
		return best, "waiting for the replicas, so that one of them can replace " + best.addr + missing(g, a, sealed)
	}
	return best, ""
}

// mayStandIn applies these two rules to next, the best of the sealed nodes besides the old master.
func mayStandIn(g *group.Group, a *Answers, rest []sealedNode, next sealedNode) bool {
	if g.Holders.N == 0 {
		return mayGoUndrained(g, g.Stall.Kind) && next.DataEpoch >= g.Opened.Epoch
	}
	var members memberCount
	for _, n := range rest {
		if g.Holders.Has(n.Incarnation) && compareHistory(n, next) > 0 {
			return false
		}
		members.here = append(members.here, n.Incarnation)
	}
	for _, addr := range unsealed(g, rest) {
		members.away = append(members.away, a.incarnation(g, addr))
	}
	return members.count(g.Holders) >= needed(g.Holders)
}
