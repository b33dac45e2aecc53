package failover

import (
	"fmt"
	"slices"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// throttledFor is the minimum time for which a master must report a shortage of CPU time before it is
// replaced.
const throttledFor = 3 * time.Second

// progress holds the raft leader's evidence on whether the current master is really serving clients. It is reset in
// each epoch.
type progress struct {
	epoch          uint64
	probedAt       time.Time          // time of the last PROBE reply included in acks
	acks           map[string]ackWait // how long the master has waited for each replica's acknowledgement, by address
	check          portCheck
	outages        []proxyOutage
	unfedSince     time.Time // since when writes have waited for replicas that get no stream, or zero
	aloneSince     time.Time // since when no replica has acknowledged a master with write-acks 0, or zero
	throttledSince time.Time // when the master began to report a shortage of CPU time, or zero
	deserted       bool      // most proxies cannot reach the master, so the number of replicas that must acknowledge a write must not be lowered
	conditions     protocol.Conditions
}

// stall describes a master that answers the sentinels' probes but does not serve clients properly.
type stall struct {
	kind     group.StallKind
	reason   string
	slow     bool     // the master is only slow, perhaps from client load, so the minimum interval between failovers for slowness applies
	deserted bool     // most proxies cannot reach the master
	clogged  bool     // connections stay open and deliver nothing; after a switchover, proxies would wait for their last replies
	unproved bool     // the stall is only suspected, so no failover begins yet
	reached  []string // addresses of the possible successors: the nodes still reachable by those who cannot reach the master
	obstacle string   // why this stall does not justify a failover, or ""
}

// remedies holds the advice for operators when a stalled master is not replaced.
var remedies = map[group.StallKind]string{
	group.Stuck:       "Wait for the command to end",
	group.Throttled:   "Check the CPU limits, and the load and swapping of the machines",
	group.Unreachable: "Check the network and the firewall in front of that port, and the MTU",
}

// remedy returns the advice for an operator if the master is not replaced.
func (f *stall) remedy() string {
	if f.kind == group.Stuck && !f.slow {
		return remedies[f.kind] + ", or " + killAdvice
	}
	return remedies[f.kind]
}

// stalls replaces a master that responds to probes but makes no progress. It returns true if a
// replacement has begun or may begin soon. The set of replicas that acknowledge writes must not change
// then, because only those replicas can take over. The rules:
//
//  1. The master itself reports that it is stuck in a command or short of CPU time. It counts as
//     unreachable if the proxies, or all its replicas and the leader, cannot reach it (dataport.go), or if
//     several replicas get no stream from it (stream.go).
//  2. The successor must be healthier according to its own report, and its data port must be reachable
//     by those who cannot reach the master (healthier).
//  3. Failovers for slowness are at least a minute apart (backoff.go). A master that is stuck in a client's command
//     is replaced at once, because that command is not repeated. One from a standby's source would be.
//  4. If possible and useful, the master first stops accepting writes and lets the successor catch up. Otherwise
//     the failover proceeds without the master, provided that enough of the replicas that acknowledge
//     writes answer. The stalled master is then passed over as a candidate (see withoutStalled).
//  5. If neither is possible, the master stays and Conditions explains why.
//  6. The number of replicas that must acknowledge a write is not lowered while most proxies cannot reach
//     the master. That would not help their clients, and no replica could take over later.
func (s *step) stalls() (replacing bool) {
	g, m, w := s.g, s.a.node(s.g.Master.Addr), &s.a.progress
	w.conditions, w.deserted = nil, false
	if !s.watchProgress() {
		return false
	}
	s.reportAcks(&w.conditions)
	s.reportReaders(&w.conditions)
	s.reportFaultyHolders(&w.conditions)
	s.restartStuck(&w.conditions)
	if v := m.probe.Vitals; v.Blocked() && !v.Stuck { // a blocked master cannot report this on its data port
		w.conditions.Problemf("engine-held", "one command has held the master %s for %v, and clients wait until it ends or reaches busy-command-limit. "+
			"SLOWLOG GET names it afterwards", g.Master.Addr, v.Held.Round(time.Second))
		w.conditions.About(s.g.Master.Addr)
	}
	if !m.probe.Vitals.Known {
		return false
	}
	found := slices.DeleteFunc([]*stall{s.stuck(), s.lostByProxies(), s.lostByReplicas(), s.recentlyAlone(), s.streamLost(), s.throttled()},
		func(f *stall) bool { return f == nil })
	s.a.backoff.observe(g.Backoff, slices.ContainsFunc(found, func(f *stall) bool { return f.slow && !f.unproved }), s.now)
	for _, f := range found {
		replacing = s.replace(f) || replacing
		w.deserted = w.deserted || f.deserted
	}
	return replacing
}

// watchProgress brings the evidence on the master up to date. It returns false if the master has not answered lately.
func (s *step) watchProgress() bool {
	if s.a.progress.epoch != s.g.Epoch {
		s.a.progress = progress{epoch: s.g.Epoch, acks: map[string]ackWait{}}
	}
	if m := s.a.node(s.g.Master.Addr); !m.answers(s.now) || !m.masterOf(s.g) {
		return false
	}
	s.noteAcks()
	return true
}

// replace begins a failover away from a stalled master, or records why none is possible. It does
// neither while the stall is only suspected. It returns whether a failover is possible.
func (s *step) replace(f *stall) (possible bool) {
	c, obstacle := s.replacement(f)
	report := s.a.progress.conditions.Problemf
	if f.kind == group.Throttled {
		report = s.a.progress.conditions.Noticef // only a notice, because the master still serves clients, although slowly
	}
	switch {
	case f.unproved:
	case c != nil:
		s.commit(c)
	default:
		report("master-"+string(f.kind), "%s, and it is not replaced: %s. %s", f.reason, obstacle, f.remedy())
		s.a.progress.conditions.About(s.g.Master.Addr)
	}
	return c != nil
}

func (s *step) stuck() *stall {
	v := s.a.node(s.g.Master.Addr).probe.Vitals
	if !v.Stuck {
		return nil
	}
	return &stall{kind: group.Stuck, slow: !v.Restartable, reached: s.g.Others(),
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
			reason: fmt.Sprintf("the master %s is starved of CPU time", s.g.Master.Addr)}
	}
	return nil
}

// Conditions returns the problems and notices that this leader has found in a stable group, such as a
// stalled master or a replica that sends no acknowledgements.
func (a *Answers) Conditions(g *group.Group) protocol.Conditions {
	if g.Phase != group.Stable || a.progress.epoch != g.Epoch {
		return nil
	}
	cs := slices.Clone(a.progress.conditions)
	a.reportOlder(&cs, g)
	return cs
}
