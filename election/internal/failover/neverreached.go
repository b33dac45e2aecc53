package failover

import (
	"slices"
	"time"

	"holdfast/election/internal/group"
)

// With write-acks 0, a master serves before any replica has connected. If it is unreachable from its start, no replica
// ever gets its epoch. A holder with earlier data may then replace it. That loses only the last writes, because:
//
//  1. Its first holders were current under its predecessor (wasBehind).
//  2. Holders that do not connect are kept only for reportWait (neverReached).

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

// neverReached keeps the holders until the proxies have had the time to report.
func (s *step) neverReached() *stall {
	reached := func(addr string) bool { p := s.a.node(addr).probe; return p != nil && p.DataEpoch == s.g.Epoch }
	if s.g.Settings.WriteAcks > 0 || s.inPhase() > reportWait+s.g.Settings.DownAfter || slices.ContainsFunc(s.g.Others(), reached) {
		return nil
	}
	return &stall{kind: group.Unreachable, unproved: true, reached: s.g.Others()}
}
