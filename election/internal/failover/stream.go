package failover

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// If several healthy replicas get no stream, one fault at the master is likelier than one at each of them.
// Lowering write-acks would leave the only copy of new writes on the failing machine. The rules:
//
//  1. If writes wait while two or more replicas are unfed, the master is replaced, whether it serves (streamLost)
//     or waits at its barrier (giveUpChosen). The holders stay as they are meanwhile.
//  2. A replica that reconnects is still unfed until its acknowledged offset rises (noteAcks).
//  3. The successor of an unreachable master is on trial until a replica has acknowledged trialBytes of its stream,
//     or it has fed its replicas for trialFor. If it fails alike before that, write-acks-policy applies: degrade lowers
//     write-acks, and strict tries further masters with the pauses of backoff.go. A new leader knows of no trial, and
//     tries one more master. With write-acks 0, time does not end the trial while recentlyAlone holds.

const (
	trialBytes = 16 << 10        // more than a barrier, heartbeats and a few small writes
	trialFor   = 3 * time.Second // long enough for the writes that the previous master could not replicate to be repeated
)

// unfed returns the replicas that the leader reaches and that get no stream, although they are not loading, copying or
// reading. A replica whose acknowledgements arrive, but lag behind its data, is waiting for its own disk.
func (s *step) unfed() []string {
	loading := s.loading()
	return slices.DeleteFunc(s.g.Others(), func(addr string) bool {
		n := s.a.node(addr)
		if !n.answers(s.now) || !n.probe.CanLead() || n.probe.Loading || n.probe.Vitals.Blocked() || s.reading(addr) || slices.Contains(loading, addr) {
			return true
		}
		w := s.ackWaitFor(addr)
		return s.acknowledges(addr) || s.online(n.probe) && !w.silent && n.probe.DataEpoch == s.g.Epoch && n.probe.Offset > w.acked
	})
}

// starves reports whether the unfed replicas are several, and leave too few of h to acknowledge a write. A master that
// runs a long command or script is excused: it lets no replica connect, and has limits of its own.
func (s *step) starves(unfed []string, h group.Holders) bool {
	var fed memberCount
	for _, r := range s.heard() {
		if !slices.ContainsFunc(unfed, func(addr string) bool { return s.runID(addr) == r.RunID }) {
			fed.here = append(fed.here, r.Incarnation)
		}
	}
	if s.isClogged(s.g.Master.Addr) { // even with write-acks 0 it serves nobody, and its replicas are about to be outdated
		h.N = max(h.N, 1)
	}
	m := s.a.node(s.g.Master.Addr).probe
	return len(unfed) >= s.several() && fed.count(h) < h.N && !m.Vitals.Blocked() && m.Script == ""
}

// several returns how many unfed replicas put the blame on the master. One is enough if the sentinels agree with it,
// or if a strict group would otherwise wait at this master's barrier for ever.
func (s *step) several() int {
	// Perhaps only the leader reaches a master that was down. That counts once, because there may be no other choice.
	wasDown := s.g.Phase == group.Promoting && s.g.Attempt.ODown && s.g.Master.RunID == s.g.Opened.RunID && s.g.Stall == nil
	if wasDown || s.isClogged(s.g.Master.Addr) || s.g.Settings.Strict && s.g.Phase == group.Promoting && s.inPhase() > trialFor+s.connectLimit() {
		return 1
	}
	return 2
}

// isClogged reports whether the machine of the node at addr is in Answers.Clogged.
func (s *step) isClogged(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	return slices.Contains(s.a.Clogged, host)
}

// streamLost detects a serving master that starves its replicas. That is only a suspicion until they would count as gone.
func (s *step) streamLost() *stall {
	g, since, unfed := s.g, &s.a.progress.unfedSince, s.unfed()
	s.a.onTrial = s.a.onTrial && !s.passedTrial(unfed)
	if !s.starves(unfed, g.Holders) {
		*since = time.Time{}
		return nil
	}
	if since.IsZero() {
		*since = s.now
	}
	gone := slices.DeleteFunc(slices.Clone(unfed), func(addr string) bool { return !s.away(addr) })
	f := &stall{kind: group.Unreachable, clogged: true, slow: s.a.onTrial && g.Settings.Strict, reached: g.Others(), reason: s.unfedText(unfed),
		unproved: len(gone) < s.several() || s.now.Sub(*since) < s.connectLimit()}
	if s.a.onTrial && !g.Settings.Strict {
		f.obstacle = "the previous master failed alike"
	}
	return f
}

// passedTrial reports whether the serving master has shown that it does better than its predecessor.
func (s *step) passedTrial(unfed []string) bool {
	fed := func(r protocol.Replica) bool { return r.Acked-s.g.Starts[len(s.g.Starts)-1].Offset >= trialBytes }
	return len(unfed) < 2 && s.inPhase() > trialFor && s.recentlyAlone() == nil || slices.ContainsFunc(s.heard(), fed)
}

// giveUpChosen gives up a chosen master that starves its replicas at its barrier, and reports whether it does. It
// also begins the trial of a successor.
func (s *step) giveUpChosen() bool {
	g := s.g
	again := g.Master.RunID == g.Opened.RunID // no successor, and only enough holders can replace it
	s.a.onTrial = g.Stall != nil && g.Stall.Kind == group.Unreachable && !again
	spared := s.a.onTrial && !(g.Settings.Strict && s.inPhase() > g.Settings.FailoverTimeout) // a mere retry would choose it again
	if !s.watchProgress() || spared || g.Opened.Epoch == 0 || g.Holders.N == 0 || g.Attempt.Cause == group.ForForce ||
		s.a.Level < group.LevelProgress || !s.barrierOverdue() {
		return false
	}
	unfed := slices.DeleteFunc(s.unfed(), func(addr string) bool { return slices.Contains(s.streaming(), addr) && !s.acksStopped(addr) })
	if !s.starves(unfed, *g.Next) || again && s.needsMaster(&stall{kind: group.Unreachable}) != "" {
		return false
	}
	why := &group.Stall{Kind: group.Unreachable, Reason: s.unfedText(unfed)}
	s.commit(&group.Seal{From: g.Epoch, Epoch: max(g.Epoch, s.promised()) + 1, Cause: group.ForAsked, Stall: why})
	return true
}

func (s *step) unfedText(unfed []string) string {
	return fmt.Sprintf("the master %s cannot replicate to %s", s.g.Master.Addr, strings.Join(unfed, ", "))
}
