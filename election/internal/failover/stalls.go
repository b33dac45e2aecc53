package failover

import (
	"fmt"
	"slices"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// throttledFor is the shortest time for which a master must say that it is throttled.
const throttledFor = 3 * time.Second

// progress is what a leader knows of the progress of one epoch's master.
type progress struct {
	epoch          uint64
	probedAt       time.Time          // of the master's last answer that acks include
	acks           map[string]ackWait // by address
	check          portCheck
	outages        []proxyOutage
	throttledSince time.Time // zero: it is not throttled
	deserted       bool      // see rule 6 of stalls
	conditions     protocol.Conditions
}

// stall is the finding that a master answers probes and does not serve.
type stall struct {
	kind     group.StallKind
	reason   string
	slow     bool     // load may be the cause, so the backoff applies
	deserted bool     // most proxies have lost the master
	unproved bool     // it is a suspicion so far
	reached  []string // the nodes that those who have lost the master reach
	obstacle string   // why it is no reason for a failover; "": it is one
}

// remedies say what an operator can do about a master that stays.
var remedies = map[group.StallKind]string{
	group.Stuck:       "Stop the client that sends the command",
	group.Throttled:   "Check the CPU limits, and the load and swapping of the machines",
	group.Unreachable: "Check the network and the firewall in front of that port",
}

// stalls replaces a master that answers probes and makes no progress. It returns true if it does so, or
// may in a moment. The holders must not change then: replicas that have left H cannot take over. The rules:
//
//  1. A master is stuck or throttled by its own word. It is unreachable by the word of the proxies, or of
//     all its replicas and the leader (dataport.go).
//  2. The successor is shown to be healthier: by its own word, and because its data port answers those
//     who have lost the master (healthier).
//  3. Failovers for slowness are at least a minute apart (backoff.go).
//  4. A master that can still drain does so. Otherwise the holders must be able to choose without it, and
//     the choice passes it over (withoutStalled).
//  5. Otherwise the master stays, and Conditions says why.
//  6. N does not fall while most proxies have lost the master (pair). That would not serve their clients,
//     and no replica could take over later.
func (s *step) stalls() (replacing bool) {
	g, m, w := s.g, s.a.node(s.g.Master.Addr), &s.a.progress
	if w.epoch != g.Epoch {
		*w = progress{epoch: g.Epoch, acks: map[string]ackWait{}}
	}
	w.conditions, w.deserted = nil, false
	if !m.answers(s.now) || !m.masterOf(g) {
		return false
	}
	s.noteAcks()
	s.reportAcks(&w.conditions)
	if v := m.probe.Vitals; v.Blocked() && !v.Stuck { // the master cannot say so on its data port
		w.conditions.Problemf("engine-held", "one command has held the master %s for %v, and clients wait until it ends or reaches busy-command-limit. "+
			"SLOWLOG GET names it afterwards", g.Master.Addr, v.Held.Round(time.Second))
	}
	if !m.probe.Vitals.Known {
		return false
	}
	found := slices.DeleteFunc([]*stall{s.stuck(), s.lostByProxies(), s.lostByReplicas(), s.isolated(), s.throttled()},
		func(f *stall) bool { return f == nil })
	s.a.backoff.observe(g.Backoff, slices.ContainsFunc(found, func(f *stall) bool { return f.slow && !f.unproved }), s.now)
	for _, f := range found {
		replacing = s.replace(f) || replacing
		w.deserted = w.deserted || f.deserted
	}
	return replacing
}

// replace begins the failover for a proved stall, or reports why there is none. It returns whether one is
// possible.
func (s *step) replace(f *stall) (possible bool) {
	c, obstacle := s.replacement(f)
	report := s.a.progress.conditions.Problemf
	if f.kind == group.Throttled {
		report = s.a.progress.conditions.Noticef // clients are served, slowly
	}
	switch {
	case f.unproved:
	case c != nil:
		s.commit(c)
	default:
		report("master-"+string(f.kind), "%s, and it is not replaced: %s. %s", f.reason, obstacle, remedies[f.kind])
	}
	return c != nil
}

func (s *step) stuck() *stall {
	if !s.a.node(s.g.Master.Addr).probe.Vitals.Stuck {
		return nil
	}
	return &stall{kind: group.Stuck, slow: true, reached: s.g.Others(),
		reason: fmt.Sprintf("one command has held the master %s for longer than busy-command-limit", s.g.Master.Addr)}
}

func (s *step) throttled() *stall {
	m, since := s.a.node(s.g.Master.Addr), &s.a.progress.throttledSince
	switch {
	case !m.probe.Vitals.Throttled():
		*since = time.Time{}
	case since.IsZero():
		*since = m.probedAt
	case m.probedAt.Sub(*since) >= max(throttledFor, s.g.Settings.DownAfter):
		return &stall{kind: group.Throttled, slow: true, reached: s.g.Others(),
			reason: fmt.Sprintf("the system does not run the master %s for most of the time", s.g.Master.Addr)}
	}
	return nil
}

// Conditions returns what this leader has found about the progress of a serving group.
func (a *Answers) Conditions(g *group.Group) protocol.Conditions {
	if g.Phase != group.Stable || a.progress.epoch != g.Epoch {
		return nil
	}
	return a.progress.conditions
}
