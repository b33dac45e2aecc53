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
	checkEvery = time.Second             // interval between checks of the master's data port, while the port answers but no replica acknowledges writes
	outageFor  = 1500 * time.Millisecond // how long a proxy's outage report is valid; proxies repeat it every second
)

// CheckPort is an Action that tests whether the master responds on its data port, which clients use.
// The caller of Step passes the outcome to Answers.PortChecked.
type CheckPort struct {
	Master group.Master
	Others []string
}

func (CheckPort) action() {}

// portCheck holds the results of the leader's own checks of the master's data port. The checks run
// while no replica sends acknowledgements to the master.
type portCheck struct {
	running bool
	began   time.Time // start of the latest check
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

// proxyOutage is a proxy's report that the master does not respond, as forwarded to the leader by one
// sentinel.
type proxyOutage struct {
	protocol.Outage
	sentinel string
	proxies  int // number of live proxies
	at       time.Time
}

// OutageReported records that a proxy gets no replies from the master. proxies is the number of live
// proxies, in which those of one token count once.
func (a *Answers) OutageReported(o protocol.Outage, sentinel string, proxies int, now time.Time) {
	w := &a.progress
	o.Connects = o.Connects && !o.DropsLarge // a master that answers small packets is not slow
	w.outages = slices.DeleteFunc(w.outages, func(old proxyOutage) bool {
		return now.Sub(old.at) > outageFor || old.sentinel == sentinel && old.Witness == o.Witness && old.Via == o.Via
	})
	w.outages = append(w.outages, proxyOutage{o, sentinel, proxies, now})
}

// excused reports whether the master's workload explains why its data port did not respond. A busy
// master replies late, and while a command blocks it, its queue of new connections may overflow.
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

// cutOffProxies returns the current reports of proxies that get no replies from the master. It groups
// the reports by the sentinel that forwarded them, and returns the largest set.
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

// lostByProxies detects a master that does not respond to proxies. If most proxies have lost the
// master, only a node that all of those proxies can reach may replace it, so that fewer are cut off
// afterwards. If exactly half have lost it, repeated failovers could move the master back and forth,
// so a pause between failovers (backoff) is enforced. Proxies that lose only large packets are judged
// by what else they reach, whatever their number, because an idle proxy of 0.3.0 notices nothing. If they miss a healthy replica
// too, the fault is at their end. If they reach most nodes, it is at the master.
// Tokens are not trusted: their reports only complete a majority, and never one that a single token makes up.
func (s *step) lostByProxies() *stall {
	outages := s.cutOffProxies()
	if len(outages) == 0 {
		return nil
	}
	proxies := max(outages[len(outages)-1].proxies, len(outages))
	trusted := slices.DeleteFunc(slices.Clone(outages), func(o proxyOutage) bool { return o.Via == group.ViaToken })
	tokensCount := 2*len(outages) > proxies && 2*len(trusted) <= proxies && len(outages) > 1
	if !tokensCount && len(trusted) > 0 {
		outages = trusted
	}
	f := &stall{kind: group.Unreachable, clogged: true, reached: s.g.Others()}
	var names []string
	for _, o := range outages {
		f.slow, f.clogged = f.slow || o.Connects, f.clogged && o.DropsLarge
		f.reached = slices.DeleteFunc(f.reached, func(addr string) bool { return !slices.Contains(o.Reached, addr) })
		names = append(names, o.Witness)
	}
	slices.Sort(names)
	f.reason = fmt.Sprintf("the data port of the master %s does not answer %d of %d proxies (%s)",
		s.g.Master.Addr, len(outages), proxies, strings.Join(slices.Compact(names), ", "))
	if f.clogged {
		f.reason += " except in small packets"
	}
	missed := func(addr string) bool { return s.couldServe(addr) && !slices.Contains(f.reached, addr) }
	early := outages[0].For < s.g.Settings.DownAfter+checkEvery // wait briefly, because a majority would allow a failover without backoff
	switch {
	case f.clogged && (len(f.reached) == 0 || slices.ContainsFunc(s.g.Others(), missed)):
		f.slow, f.obstacle = false, "those proxies lose large packets to other nodes too"
	case !tokensCount && len(trusted) == 0:
		f.slow, f.obstacle = false, "too few other proxies confirm what those with a token report"
	case 2*len(outages) > proxies || 2*len(outages) == proxies && s.isClogged(s.g.Master.Addr):
		f.deserted = true
	case f.clogged && 2*len(f.reached) > len(s.g.Nodes): // only a master that was lost from its start may be moved back and forth
		f.slow, f.unproved = s.inPhase()-outages[0].For < trialFor, early
	case 2*len(outages) == proxies:
		f.slow, f.unproved = true, early
	default:
		f.slow, f.obstacle = false, "most proxies can still reach it"
	}
	return f
}

// lostByReplicas detects a master that no replica acknowledges, and whose data port does not respond
// to the leading sentinel either. Until the checks of the port have failed for long enough to justify
// a failover, the result is only a suspicion (stall.unproved).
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
