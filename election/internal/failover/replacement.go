package failover

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"holdfast/election/internal/group"
)

// replacement returns the raft command that starts replacing a stalled master, one that answers probes
// but does not serve clients properly. If the master cannot be replaced, obstacle says why.
func (s *step) replacement(f *stall) (c group.Command, obstacle string) {
	g := s.g
	switch left := s.a.backoff.left(s.now); {
	case f.obstacle != "":
		return nil, f.obstacle
	case s.a.Level < group.LevelProgress:
		return nil, "not every sentinel has been upgraded"
	case f.slow && left > 0:
		return nil, fmt.Sprintf("the previous master was slow too, so the next failover for slowness waits for %v (holdfast switchover does not)",
			left.Truncate(time.Second)+time.Second)
	}
	why := &group.Stall{Kind: f.kind, Reason: f.reason}
	if f.slow {
		why.Backoff = s.a.backoff.next(s.now)
	}
	fit := func(addr string) bool { return s.healthier(addr, f) }
	to := s.bestHolder(func(addr string) bool { return fit(addr) && s.isRecent(addr, f) })
	switch {
	case to == "":
		obstacle = "no replica with the current data is shown to be healthier"
	case s.lacksOtherZone(to, s.canSeal):
		obstacle = noOtherZone
	default:
		obstacle = s.needsMaster(f)
	}
	drains := f.kind != group.Stuck && g.Next == nil && (!f.clogged || obstacle != "" || g.Holders.N == 0)
	if to := s.candidate(func(addr string) bool { return fit(addr) && s.acknowledges(addr) }); to != "" && drains {
		return &group.Switch{Epoch: g.Epoch, Candidate: group.Master{Addr: to, RunID: s.runID(to), Epoch: g.Epoch}, Stall: why}, ""
	}
	if obstacle != "" {
		return nil, obstacle
	}
	return &group.Seal{From: g.Epoch, Epoch: g.Epoch + 1, Cause: group.ForAsked, Prefer: to, Stall: why}, ""
}

// canSeal reports whether the replica at addr could take part in a failover now. It must be able to answer SEAL, and
// then to acknowledge the new master's replication stream.
func (s *step) canSeal(addr string) bool {
	n := s.a.node(addr)
	return n.answers(s.now) && n.probe.Priority != 0 && !n.probe.Loading && n.probe.CanLead() &&
		!n.probe.Vitals.Blocked() && !n.reading() && n.probe.Disk.Fault == ""
}

// couldServe reports whether a replica's recent PROBE reply shows that it could be promoted.
func (s *step) couldServe(addr string) bool {
	return s.canSeal(addr) && s.a.node(addr).probe.Vitals.Known
}

// healthier reports whether the replica at addr would serve clients better than the stalled master. A
// slow replica is rejected only if the master's problem is slowness, because even a slow replica is
// better than an unreachable master. A replica with a recent disk fault is rejected only if the master
// is merely short of CPU time, because that master still serves clients.
func (s *step) healthier(addr string, f *stall) bool {
	n := s.a.node(addr)
	return s.couldServe(addr) && slices.Contains(f.reached, addr) && !(f.kind == group.Unreachable && s.isClogged(addr)) &&
		(!f.slow || n.probe.Vitals.Healthy()) && (f.kind != group.Throttled || n.rested())
}

// bestHolder returns the address of the replica with the most data, among those that count toward
// write-acks and satisfy the fit function. One whose data differs, or with a wrong clock, comes last in its epoch.
// It returns "" if there is none.
func (s *step) bestHolder(fit func(addr string) bool) string {
	may := slices.DeleteFunc(s.g.Others(), func(addr string) bool {
		return !fit(addr) || !s.g.Holders.Has(s.incarnation(addr))
	})
	if len(may) == 0 {
		return ""
	}
	return slices.MinFunc(may, func(x, y string) int {
		p, q := s.a.node(x).probe, s.a.node(y).probe
		differs := compareBool(p.Differs, q.Differs)
		if p.DataEpoch < s.g.Opened.Epoch && differs != 0 { // the choice would not make up for a lower offset (mayReplace)
			differs = cmp.Or(cmp.Compare(q.Offset, p.Offset), differs)
		}
		return cmp.Or(cmp.Compare(q.DataEpoch, p.DataEpoch), differs, compareBool(p.ClockSkewed, q.ClockSkewed), cmp.Compare(q.Offset, p.Offset), cmp.Compare(p.Priority, q.Priority))
	})
}

// needsMaster returns the reason why the replicas cannot safely complete a failover without the
// stalled master's cooperation, or "" if they can.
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

// mayGoUndrained reports whether a stalled master may be replaced without first stopping its writes
// and letting a replica catch up. This is safe if replicas must acknowledge every write. Otherwise
// writes can be lost, so it is allowed only if write-acks is configured as 0 and the master is worse than
// throttled. An unreachable master may still acknowledge writes on its old connections.
func mayGoUndrained(g *group.Group, kind group.StallKind) bool {
	return g.Holders.N > 0 || g.Settings.WriteAcks == 0 && kind != group.Throttled
}

// withoutStalled keeps a stalled master from being chosen as its own successor. If that master has
// answered SEAL, it usually ranks best, because its offset includes writes that no replica
// acknowledged. The next best node is returned instead if it could have been chosen had the master
// died. With H as the replicas that count toward write-acks, that requires one of these conditions:
//
//  1. Enough members of H have answered SEAL for one of them to have every acknowledged write, and the
//     successor has all their data. The choice waits for members that may still answer.
//  2. write-acks is 0. In that case choose announces that writes may be lost.
//  3. The stalled master never served, and the successor has all the data with which it was chosen.
func withoutStalled(g *group.Group, a *Answers, sealed []sealedNode, best sealedNode, waited time.Duration) (sealedNode, string) {
	stalled := g.Opened
	if g.Attempt.Cause == group.ForAsked { // the last chosen master, which differs only after giveUpChosen
		stalled = g.Master
	}
	if g.Stall == nil || best.RunID != stalled.RunID || g.Attempt.Prefer == best.addr {
		return best, ""
	}
	rest := slices.DeleteFunc(slices.Clone(sealed), func(n sealedNode) bool { return n.addr == best.addr || g.Holders.N == 0 && !mayReplace(g, a, nil, n) })
	switch next, _, reason := pick(g, rest); {
	case reason == "" && (mayReplace(g, a, rest, next) || stalled.Epoch > g.Opened.Epoch && hasAllOfChosen(g, next)):
		return next, ""
	case moreMayCome(g, a, sealed, waited):
		return best, "waiting for the replicas, so that one of them can replace " + best.addr + missing(g, a, sealed)
	}
	return best, ""
}

// hasAllOfChosen reports whether n has as much of the last serving master's stream as the master chosen since had.
// That proves nothing if the log has missed epochs in between.
func hasAllOfChosen(g *group.Group, n sealedNode) bool {
	return g.Holders.N > 0 && g.LosslessFrom <= g.Opened.Epoch && n.DataEpoch == g.Opened.Epoch && n.Offset >= g.Starts[len(g.Starts)-1].Offset
}

// mayReplace reports whether the node next may be promoted instead of a stalled master: it must have
// every acknowledged write, unless write-acks is 0. The slice rest holds the nodes that answered SEAL,
// without that master.
func mayReplace(g *group.Group, a *Answers, rest []sealedNode, next sealedNode) bool {
	if g.Holders.N == 0 {
		vetted := next.addr == g.Attempt.Prefer && g.Holders.Has(next.Incarnation) // by isRecent
		return mayGoUndrained(g, g.Stall.Kind) && (next.DataEpoch >= g.Opened.Epoch || vetted && next.DataEpoch > 0)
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
	return members.count(g.Holders) >= needed(g.Holders) && hasConfirmedData(g, a, []sealedNode{next})
}
