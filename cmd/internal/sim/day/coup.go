package main

import (
	"math/rand/v2"
	"time"

	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/kernel"
)

var coup = &kind{"coup", 0, oneMachine, silences, hideFromSentinels}

// drawCoup returns a storm in which the sentinels replace a master that keeps its replicas, and a proxy that knows
// nothing of it. Only the replicas' seals then keep that master from acknowledging writes.
func drawCoup(r *rand.Rand) []event {
	return []event{{kind: coup, role: master, length: between(r, 2*time.Second, 8*time.Second), r: fork(r)}}
}

// hideFromSentinels cuts a machine off from the other sentinels, and its own sentinel from the other machines.
func hideFromSentinels(s *strike) (end func()) {
	cuts := []kernel.Impairment{{Ports: s.machine.Sentinel.Ports}, {FromPorts: s.machine.Sentinel.Ports}}
	for _, m := range s.group.Machines() {
		cuts = append(cuts, kernel.Impairment{Dialer: m.Sentinel.Process()})
	}
	for _, m := range except(servers(s.group), s.machine) {
		go s.prolongSeal(m, between(s.r, 100*time.Millisecond, 400*time.Millisecond))
	}
	return each(cuts, func(i kernel.Impairment) func() { return s.impair(s.peers(), bothWays, i) })
}

// prolongSeal delays the orders that follow SEAL, so that a replica is still sealed when another is promoted, and keeps
// the clients busy meanwhile. A delay of SEAL itself would make this replica the next master. It ends with the fault.
func (s *strike) prolongSeal(m *deploy.Machine, delay time.Duration) {
	for before := m.Promised(); s.to.IsZero() && m.Promised() == before; {
		time.Sleep(time.Millisecond)
	}
	for _, from := range s.group.Machines() {
		defer kernel.Impair(kernel.Impairment{To: m.Machine, Ports: m.Node.Ports, Dialer: from.Sentinel.Process(), Delay: delay})()
	}
	for began := time.Now(); s.to.IsZero() && s.group.Master() == nil && time.Since(began) < time.Second; {
		time.Sleep(delay / 2)
		s.day.workload.Burst()
	}
}
