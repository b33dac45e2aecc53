package failover

import (
	"slices"
	"time"

	"holdfast/election/internal/group"
)

// Stalled returns how long a master that answers probes has not served writes, or 0. why is the stall for
// which it is being replaced, or nil. The result is only reported, so that a pause includes its detection.
func (a *Answers) Stalled(g *group.Group, why *group.Stall, now time.Time) (longest time.Duration) {
	m := a.node(g.Master.Addr)
	if m.probe == nil || m.probe.RunID != g.Master.RunID {
		return 0
	}
	longest = m.probe.ScriptFor
	if m.probe.Vitals.Blocked() {
		longest = max(longest, m.probe.Vitals.Held)
	}
	if m.probe.Disk.Stops && !m.faultSince.IsZero() {
		longest = max(longest, now.Sub(m.faultSince))
	}
	if why == nil || why.Kind != group.Unreachable {
		return longest
	}
	s := step{g: g, a: a, now: now}
	for _, o := range s.cutOffProxies() {
		longest = max(longest, o.For+now.Sub(o.at))
	}
	var waits []time.Duration
	for _, addr := range g.Others() {
		waits = append(waits, s.ackWaitFor(addr).waited)
	}
	if len(waits) > 0 && g.Holders.N > 0 { // writes succeeded while any replica acknowledged them
		longest = max(longest, slices.Min(waits))
	}
	return max(longest, a.progress.check.outage.For)
}
