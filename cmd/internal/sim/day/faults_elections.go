package main

import (
	"errors"
	"math/rand/v2"
	"time"

	"holdfast/cmd/internal/sim/kernel"
)

var (
	handover     = &kind{"handover", 0, action, delays, atOnce(handOver)}
	handovers    = &kind{"repeated handovers", 0, action, delays, atOnce(handOverRepeatedly)}
	stalledDisk  = &kind{"stalled disk", 0, oneMachine, stalls, func(s *strike) func() { return s.machine.SlowDisk(time.Hour) }}
	rejectedRaft = &kind{"rejected raft port", 0, oneMachine, silences, rejectRaft}
)

// addFailedHandovers adds a scene to some days in which the leading sentinel tries to hand over to one that is away,
// and then loses the leadership. It gets it back later, and must still be able to replace the master.
func (p *plan) addFailedHandovers(r *rand.Rand) {
	if p.machines < 3 || !oneIn(r, 10) {
		return
	}
	away, silence := between(r, time.Second, 4*time.Second), between(r, 500*time.Millisecond, 2*time.Second)
	p.addScene(r, "failed handovers", failoverPossible,
		event{kind: kindNamed(oneOf(r, machineCrash, machineFreeze, containerFreeze, isolation)), role: follower, length: away + time.Second},
		event{kind: handovers, role: previous, gap: away},
		event{kind: kindNamed(oneOf(r, processFreeze, machineFreeze, groupCut)), role: leader, length: silence},
		event{kind: handover, role: previous, gap: silence + between(r, 2*time.Second, 4*time.Second)},
	)
}

// addStalledElection adds a scene to some days in which a sentinel wins votes while its disk stalls. The others cannot
// reach it for a while, and elect another. Its disk recovers at about the time when it hears of that leader.
func (p *plan) addStalledElection(r *rand.Rand) {
	if p.machines < 3 || !oneIn(r, 10) {
		return
	}
	unreachable := between(r, time.Second, 4*time.Second)
	p.addScene(r, "stalled election", noVerdict,
		event{kind: stalledDisk, role: follower, length: unreachable + between(r, 100*time.Millisecond, time.Second)},
		event{kind: handover, role: previous},
		event{kind: rejectedRaft, role: previous, gap: between(r, time.Millisecond, 100*time.Millisecond), length: unreachable},
	)
}

func handOver(s *strike) error { return s.group.HandOver(s.machine) }

func handOverRepeatedly(s *strike) (err error) {
	for range 2 + s.r.IntN(3) {
		err = errors.Join(err, handOver(s))
	}
	return err
}

// rejectRaft is a firewall that answers with resets at a sentinel's raft port. Unlike dropped packets, they leave nothing
// for TCP to deliver later.
func rejectRaft(s *strike) (end func()) {
	s.component = s.machine.Sentinel
	return s.impair(s.peers(), inward, kernel.Impairment{Ports: s.component.Ports[1:], Rejects: true})
}
