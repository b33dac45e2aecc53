package failover

import (
	"slices"
	"time"

	"holdfast/election/internal/group"
)

// With write-acks 0, a master serves without any replica. If nobody reaches it, its replicas notice that before idle
// proxies do, but only a holder may replace it. The rules:
//
//  1. A master that has lost all its replicas keeps its holders until the proxies have had the time to report
//     (recentlyAlone). After that it evidently serves, and a replica that replaced it would lose more than the last writes.
//  2. If the master is unreachable from its start, no replica ever gets its epoch. A holder with earlier data may then
//     replace it (isRecent), because its first holders were current under its predecessor (wasBehind).

// reportWait is how long an idle proxy may take to notice an outage. It must then last for down-after.
const reportWait = 5 * time.Second

// isRecent reports whether a holder's data lets it replace a stalled master. Earlier data does not against the successor
// of an unreachable master, or two nodes could replace each other for ever.
func (s *step) isRecent(addr string, f *stall) bool {
	g, epoch := s.g, s.a.node(addr).probe.DataEpoch
	earlierWillDo := f.kind == group.Unreachable && g.Holders.N == 0 && g.Settings.WriteAcks == 0 && !s.a.onTrial
	return epoch == g.Epoch || earlierWillDo && epoch > 0 && epoch < g.Epoch
}

func (n sealedNode) wasBehind(g *group.Group) bool {
	return g.Settings.WriteAcks == 0 && g.Opened.Epoch > 0 && !g.Holders.Has(n.Incarnation) && !slices.Contains(g.Old, n.RunID)
}

// recentlyAlone suspects a master that no promotable replica acknowledges. A deaf leader gets no reports from the
// proxies, so its time does not count. A stopping master is not suspected, because a later leader would trust its
// outdated holders instead of waiting for it (awaitsStopped).
func (s *step) recentlyAlone() *stall {
	g, since := s.g, &s.a.progress.aloneSince
	needsAcks := g.Settings.WriteAcks > 0 || g.Holders.N > 0 || g.Next != nil && g.Next.N > 0
	keepsUp := func(addr string) bool { return s.acknowledges(addr) && s.a.node(addr).probe.Priority != 0 }
	if needsAcks || s.a.node(g.Master.Addr).stopping() || slices.ContainsFunc(g.Others(), keepsUp) {
		*since = time.Time{}
		return nil
	}
	if since.IsZero() || s.a.Deaf {
		*since = s.now
	}
	if s.now.Sub(*since) > reportWait+g.Settings.DownAfter {
		return nil
	}
	return &stall{kind: group.Unreachable, unproved: true, reached: g.Others()}
}
