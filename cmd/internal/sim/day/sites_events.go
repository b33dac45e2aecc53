package main

import (
	"sync"
	"time"

	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/kernel"
)

var siteCut = &kind{name: "cut between the sites", weight: 5, scope: manyMachines, begin: cutSites}

// siteEvents returns the kinds of events that need a standby.
func siteEvents(f features) []*kind {
	if f.standby == 0 {
		return nil
	}
	return []*kind{
		siteCut,
		{name: "site switch", weight: 10, scope: action, begin: switchSites},
		{name: "disturbed site switch", weight: 15, scope: action, begin: disturbSwitch},
		{name: lostDirectory, harm: powerLoss | wipes, weight: 2, scope: manyMachines, begin: loseStandbyFiles},
	}
}

func cutSites(s *strike) (end func()) {
	return s.day.sites.cutOff(s.group, s.chooseDirection(inward, outward, bothWays))
}

// cutOff separates a site from the other.
func (s *sites) cutOff(g *deploy.Group, d direction) (end func()) {
	var others []*kernel.Machine
	for _, m := range s.choose(g == s.choose(false)).Machines() {
		others = append(others, m.Machine)
	}
	return each(g.Machines(), func(m *deploy.Machine) func() {
		return (&strike{machine: m}).impair(others, d, kernel.Impairment{})
	})
}

func switchSites(s *strike) func() {
	return perform(func(s *strike) error { return s.day.sites.promote(s.r) })(s)
}

// disturbSwitch aims a fault at a master during a switch, which is too short for other events to hit it often.
func disturbSwitch(s *strike) func() {
	promote := switchSites(s)
	if promote == nil {
		return nil
	}
	nodeCrash := kindNamed(processCrash)
	fault := s.event
	fault.kind, fault.role, fault.atStandby = oneOf(s.r, siteCut, nodeCrash, oneOf(s.r, faults...)), master, oneIn(s.r, 2)
	if oneIn(s.r, 5) {
		fault.length = 12 * time.Second // a standby cancels a switch after 10
	}
	return func() {
		var promoting sync.WaitGroup
		defer promoting.Wait()
		promoting.Go(promote)
		s.day.sites.pair.AwaitStep(s.r.IntN(3), time.Second)
		time.Sleep(between(s.r, 100*time.Microsecond, 20*time.Millisecond))
		if disturbance := s.day.begin(fault, storm); disturbance != nil {
			disturbance.last(nil)
		}
	}
}

func loseStandbyFiles(s *strike) (end func()) {
	s.group = s.day.sites.choose(true)
	if len(s.group.Machines()) > 1 {
		return nil
	}
	s.machine = s.group.Machines()[0]
	s.component = s.machine.Node
	s.component.Wipe()
	return s.component.Start
}
