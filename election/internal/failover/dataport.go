package failover

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

const (
	checkEvery = time.Second             // while the master's data port answers the leader, and no replica acknowledges
	outageFor  = 1500 * time.Millisecond // how long a proxy's report counts; it sends one each second
)

// CheckPort has the leader check the master's data port. The outcome comes back through PortChecked.
type CheckPort struct {
	Master group.Master
	Others []string
}

func (CheckPort) action() {}

// portCheck is what the leader's own checks have shown since the last replica stopped acknowledging.
type portCheck struct {
	running bool
	began   time.Time // the last one
	answers bool
	outage  protocol.Outage
}

// PortChecked records the outcome of CheckPort. outage is nil if the master has answered.
func (a *Answers) PortChecked(c CheckPort, outage *protocol.Outage, now time.Time) {
	k := &a.progress.check
	if !k.running || a.progress.epoch != c.Master.Epoch {
		return
	}
	failedFor := k.outage.For + now.Sub(k.began)
	*k = portCheck{began: k.began, answers: outage == nil}
	if outage != nil {
		k.outage = *outage
		k.outage.For = failedFor
	}
}

// proxyOutage is the report of a proxy, as one sentinel has passed it on.
type proxyOutage struct {
	protocol.Outage
	sentinel string
	proxies  int // how many watch the group there
	at       time.Time
}

// OutageReported records that the master does not answer one of so many proxies that watch a sentinel.
func (a *Answers) OutageReported(o protocol.Outage, sentinel string, proxies int, now time.Time) {
	w := &a.progress
	w.outages = slices.DeleteFunc(w.outages, func(old proxyOutage) bool {
		return now.Sub(old.at) > outageFor || old.sentinel == sentinel && old.Witness == o.Witness && old.Via == o.Via
	})
	w.outages = append(w.outages, proxyOutage{o, sentinel, proxies, now})
}

// excused reports whether the master's work explains an outage. A busy engine answers late, and while it
// is blocked the queue of new connections may overflow.
func (s *step) excused(o protocol.Outage) bool {
	v := s.a.node(s.g.Master.Addr).probe.Vitals
	return v.Blocked() || o.Connects && v.Busy
}

// lasted reports whether an outage is long enough for a failover.
func (s *step) lasted(o protocol.Outage) bool {
	if o.Connects {
		return o.For >= s.g.Settings.DownAfter+ackPace
	}
	return o.For >= s.g.Settings.DownAfter
}

// cutOffProxies returns the current reports of the sentinel that has passed on the most.
func (s *step) cutOffProxies() (most []proxyOutage) {
	bySentinel := map[string][]proxyOutage{}
	for _, o := range s.a.progress.outages {
		current := o.RunID == s.g.Master.RunID && o.Epoch == s.g.Epoch && s.now.Sub(o.at) <= outageFor
		if current && s.lasted(o.Outage) && !s.excused(o.Outage) {
			bySentinel[o.sentinel] = append(bySentinel[o.sentinel], o)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(bySentinel)) {
		if len(bySentinel[id]) > len(most) {
			most = bySentinel[id]
		}
	}
	return most
}

// lostByProxies returns the stall of a master that does not answer proxies. A majority of them gets a
// master that all of that majority reach, so fewer are cut off afterwards. Two halves could pass the role
// back and forth, so their failover counts as one for slowness.
func (s *step) lostByProxies() *stall {
	outages := s.cutOffProxies()
	if len(outages) == 0 {
		return nil
	}
	proxies := max(outages[len(outages)-1].proxies, len(outages))
	f := &stall{kind: group.Unreachable, slow: 2*len(outages) == proxies, reached: s.g.Others()}
	var names []string
	for _, o := range outages {
		f.slow = f.slow || o.Connects
		f.reached = slices.DeleteFunc(f.reached, func(addr string) bool { return !slices.Contains(o.Reached, addr) })
		names = append(names, o.Witness)
	}
	slices.Sort(names)
	f.reason = fmt.Sprintf("the data port of the master %s does not answer %d of %d proxies (%s)",
		s.g.Master.Addr, len(outages), proxies, strings.Join(slices.Compact(names), ", "))
	switch {
	case 2*len(outages) < proxies:
		f.slow, f.obstacle = false, "most proxies have not lost it"
	case 2*len(outages) == proxies: // the other half may be about to report, which costs no backoff
		f.unproved = outages[0].For < s.g.Settings.DownAfter+checkEvery
	default:
		f.deserted = true
	}
	return f
}

// lostByReplicas returns the stall of a master that no replica acknowledges to, and that does not answer
// the leader on its data port either. Until the leader knows that, the stall is unproved.
func (s *step) lostByReplicas() *stall {
	k, others := &s.a.progress.check, s.g.Others()
	if slices.ContainsFunc(others, s.acknowledges) || !slices.ContainsFunc(others, s.couldServe) {
		*k = portCheck{}
		return nil
	}
	if !k.running && (!k.answers || s.now.Sub(k.began) >= checkEvery) {
		k.running, k.began = true, s.now
		s.plan.Actions = append(s.plan.Actions, CheckPort{Master: s.g.Master, Others: others})
	}
	switch {
	case k.answers || s.excused(k.outage):
		return nil
	case !s.lasted(k.outage):
		return &stall{kind: group.Unreachable, unproved: true, reached: others}
	}
	return &stall{kind: group.Unreachable, slow: k.outage.Connects, reached: k.outage.Reached,
		reason: fmt.Sprintf("the data port of the master %s answers neither its replicas nor the leading sentinel", s.g.Master.Addr)}
}

// isolated returns the stall of a master that hears none of its replicas, where write-acks-policy strict
// forbids it to continue alone. The replicas may still reach each other.
func (s *step) isolated() *stall {
	g := s.g
	heard := func(addr string) bool { return s.couldServe(addr) && !(s.overdue(addr) && s.ackWaitFor(addr).silent) }
	if !g.Settings.Strict || g.Holders.N == 0 || !slices.ContainsFunc(g.Others(), s.couldServe) || slices.ContainsFunc(g.Others(), heard) {
		return nil
	}
	return &stall{kind: group.Unreachable, slow: true, unproved: s.confirming(g.Holders) > 0, reached: g.Others(),
		reason: fmt.Sprintf("the master %s hears none of its replicas", g.Master.Addr)}
}
