package main

import (
	"slices"
	"time"

	"holdfast/cmd/internal/sim/deploy"
)

// The kinds that other code refers to.
const (
	machineCrash     = "machine crash"
	machinesCrash    = "crash of several machines"
	allMachinesCrash = "crash of all machines"
	processCrash     = "crash"
	processFreeze    = "freeze"
	severalCrash     = "crash of several"
	fullDisk         = "full disk"
	slowedDisk       = "slow disk"
	groupCut         = "partition"
	closedPort       = "closed port"
	sizeLimit        = "size limit"
	slowedLink       = "slow link"
	oneWayCut        = "one-way cut"
	clientsCut       = "cut from the clients"
	containerFreeze  = "container freeze"
	machineFreeze    = "machine freeze"
	starvation       = "starvation"
	isolation        = "isolation"
	lostDirectory    = "lost directory"
	damagedFile      = "damaged file"
	flippedBit       = "flipped bit in a write"
	failingSyncs     = "failing syncs"
	failingReads     = "failing reads"
)

var faults = []*kind{
	{processCrash, 8, oneMachine, kills, crash},
	{"stop", 2, oneMachine, stops, stop},
	{processFreeze, 6, oneMachine, silences | stalls, freeze},
	{machineCrash, 4, oneMachine, powerLoss, crashMachine},
	{containerFreeze, 3, oneMachine, silences | stalls, freezeContainer},
	{machineFreeze, 3, oneMachine, silences | stalls, func(s *strike) func() { return s.machine.Freeze() }},
	{starvation, 2, oneMachine, silences | stalls, starve},
	{"throttling", 1, oneMachine, silences | stalls, throttle},
	{fullDisk, 2, oneMachine, fills, fillDisk},
	{slowedDisk, 1, oneMachine, stalls, slowDisk},
	{lostDirectory, 2, oneMachine, powerLoss | wipes, loseDirectory},
	{damagedFile, 4, oneMachine, powerLoss | wipes, damageFile},
	{flippedBit, 1, oneMachine, powerLoss | wipes, flipBit},
	{failingSyncs, 2, oneMachine, fills, failSyncs},
	{failingReads, 1, oneMachine, kills, failReads},
	{severalCrash, 3, manyMachines, kills, crashSeveral},
	{machinesCrash, 1, manyMachines, powerLoss, crashSeveralMachines},
	{allMachinesCrash, 1, manyMachines, powerLoss, crashAllMachines},

	{isolation, 2, oneMachine, silences, isolate},
	{groupCut, 8, oneMachine, silences, partition},
	{oneWayCut, 2, oneMachine, silences, cutOneWay},
	{"cut link", 2, oneMachine, silences, cutLink},
	{clientsCut, 1, oneMachine, silences, cutClients},
	{closedPort, 3, oneMachine, silences, closePorts},
	{sizeLimit, 2, oneMachine, silences, limitSize},
	{slowedLink, 2, oneMachine, silences, slowLink},
	{"packet loss", 1, oneMachine, silences, losePackets},
	{"resets", 2, oneMachine, resets, resetConnections},
}

func kindNamed(name string) *kind {
	all := slices.Concat(faults, actions)
	return all[slices.IndexFunc(all, func(k *kind) bool { return k.name == name })]
}

// crash kills a component at one of its next system calls.
func crash(s *strike) (end func()) {
	c := s.chooseComponent()
	p := c.Process()
	p.KillAtCall(1 + s.r.IntN(30))
	time.AfterFunc(10*time.Millisecond, p.Kill) // it may be idle
	return c.Start
}

func stop(s *strike) (end func()) {
	c := s.chooseComponent()
	c.Stop()
	return c.Start
}

func freeze(s *strike) (end func()) { return s.chooseComponent().Process().Freeze() }

// freezeContainer stops all components, while their kernel still accepts what is sent to them.
func freezeContainer(s *strike) (end func()) {
	return each(components(s.machine), func(c *deploy.Component) func() { return c.Process().Freeze() })
}

func crashMachine(s *strike) (end func()) {
	s.machine.PowerOff()
	return s.machine.Boot
}

func starve(s *strike) (end func()) {
	victims, delay := components(s.machine), between(s.r, time.Millisecond, time.Second)
	if oneIn(s.r, 2) {
		victims = []*deploy.Component{s.chooseComponent()}
	}
	s.describe("by up to %v", delay)
	s.erratic, s.lingers = true, delay
	return each(victims, func(c *deploy.Component) func() { return c.Process().Starve(delay) })
}

func throttle(s *strike) (end func()) {
	p, pause := s.chooseComponent().Process(), between(s.r, 50*time.Millisecond, 500*time.Millisecond)
	s.describe("with pauses of %v", pause)
	s.erratic, s.lingers = true, pause
	return p.Throttle(5*time.Millisecond, pause)
}

// fillDisk fails the writes of one process. Its successor finds space again.
func fillDisk(s *strike) (end func()) {
	s.erratic = true // the free space that the kernel reports stays the same, so only a write shows the fault
	return s.chooseComponent().Process().FailWrites()
}

func slowDisk(s *strike) (end func()) {
	delay := between(s.r, 20*time.Millisecond, 3*time.Second)
	if oneIn(s.r, 3) { // it hangs
		delay, s.noticedWithin = time.Hour, 16*time.Second
	}
	s.describe("by %v", delay)
	return s.machine.SlowDisk(delay)
}

// loseDirectory deletes the files of a component or a machine.
func loseDirectory(s *strike) (end func()) {
	if len(s.group.Machines()) < 3 || s.spareIsUsed() {
		return nil
	}
	if oneIn(s.r, 2) {
		s.chooseComponent().Wipe()
		return s.component.Start
	}
	s.machine.PowerOff()
	s.machine.Wipe()
	return s.machine.Boot
}

// spareIsUsed reports whether the group has lost a member's files since it was last whole. A second loss could take the
// sentinels' majority or all copies of a write, and the group does not promise to recover from that by itself.
func (s *strike) spareIsUsed() bool {
	return slices.ContainsFunc(s.day.strikes, func(past *strike) bool {
		return past.group == s.group && !past.from.Before(s.day.wholeAt) && (past.does(wipes) || past.kind.name == leave)
	})
}

// crashSeveral kills the same component on all machines, or on all others. They return one by one.
func crashSeveral(s *strike) (end func()) {
	machines, name := s.group.Machines(), s.chooseComponent().Name
	if oneIn(s.r, 2) {
		machines = except(machines, s.machine)
		s.describe("which alone survives")
	}
	var starts []func()
	for _, m := range machines {
		for _, c := range components(m) {
			if c.Name == name {
				c.Process().Kill()
				starts = append(starts, c.Start)
			}
		}
	}
	return s.oneByOne(starts)
}

// crashSeveralMachines cuts the power of the victim and some others, but not of all.
func crashSeveralMachines(s *strike) (end func()) {
	others := except(s.group.Machines(), s.machine)
	if len(others) < 2 {
		return nil
	}
	victims := []*deploy.Machine{s.machine}
	for _, i := range s.r.Perm(len(others))[:1+s.r.IntN(len(others)-1)] {
		victims = append(victims, others[i])
		s.describe("and %s", others[i].Name)
	}
	return s.cutPower(victims)
}

func crashAllMachines(s *strike) (end func()) { return s.cutPower(s.group.Machines()) }

func (s *strike) cutPower(machines []*deploy.Machine) (end func()) {
	var boots []func()
	for _, m := range machines {
		m.PowerOff()
		boots = append(boots, m.Boot)
	}
	return s.oneByOne(boots)
}

// oneByOne returns a function that takes the steps in any order, with pauses.
func (s *strike) oneByOne(steps []func()) func() {
	return func() {
		for _, i := range s.r.Perm(len(steps)) {
			time.Sleep(between(s.r, time.Millisecond, 2*time.Second))
			steps[i]()
		}
	}
}

// each begins a fault for every victim, and returns the function that ends them all.
func each[T any](victims []T, begin func(T) (end func())) (end func()) {
	var ends []func()
	for _, v := range victims {
		ends = append(ends, begin(v))
	}
	return func() {
		for _, end := range ends {
			end()
		}
	}
}
