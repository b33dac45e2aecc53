package main

import (
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/kernel"
)

// addBlackout adds a storm on a third of the days, in which the power fails soon after an event that changes files.
// Most of them stay unsynced for only milliseconds, so independent events would rarely meet this way.
func (p *plan) addBlackout(r *rand.Rand) {
	if !oneIn(r, 3) {
		return
	}
	blackout := round{style: storm, blackout: true, pause: between(r, time.Second, 4*time.Second), r: fork(r)}
	for i, name := range []string{
		oneOf(r, rewrite, fullResync, switchover, processCrash, groupCut, failingSyncs, damagedFile, flippedBit),
		oneOf(r, machineCrash, machinesCrash, allMachinesCrash, allMachinesCrash),
	} {
		blackout.events = append(blackout.events, event{
			number: p.countEvents() + 1 + i, kind: kindNamed(name), role: oneOf(r, master, replica, previous), r: fork(r),
			gap: between(r, time.Millisecond, 3*time.Second), length: drawLength(r),
		})
	}
	p.rounds = append(p.rounds, blackout)
}

var replicasCrash = &kind{"crash of all replicas", 0, manyMachines, kills, crashReplicas}

// addLoneMaster adds a scene to some days, in which a master loses power after it has lost its replicas.
func (p *plan) addLoneMaster(r *rand.Rand) {
	if p.machines == 1 || !oneIn(r, 8) {
		return
	}
	events := []event{{kind: replicasCrash, role: master, length: between(r, 3*time.Second, 8*time.Second)}}
	if oneIn(r, 2) {
		events = append(events, event{
			kind: kindNamed(oneOf(r, rewrite, failingSyncs, fullDisk, slowedDisk)), role: master,
			gap: between(r, 500*time.Millisecond, 2*time.Second), length: drawLength(r),
		})
	}
	powerCut := event{kind: kindNamed(machineCrash), role: master, gap: between(r, time.Second, 3*time.Second), length: drawLength(r)}
	p.addScene(r, "lone master", noVerdict, append(events, powerCut)...)
}

// crashReplicas kills the nodes of all machines but the victim. They return one by one.
func crashReplicas(s *strike) (end func()) {
	s.component = s.machine.Node
	var starts []func()
	for _, m := range except(servers(s.group), s.machine) {
		m.Node.Process().Kill()
		starts = append(starts, m.Node.Start)
	}
	return s.oneByOne(starts)
}

func failSyncs(s *strike) (end func()) {
	s.erratic = true // only a sync shows the fault
	return s.machine.FailSyncs()
}

// failReads restarts a component, which then cannot read one of its files.
func failReads(s *strike) (end func()) {
	c, file := s.chooseFile(drawFilter(s.r))
	if file == "" {
		return nil
	}
	end = s.machine.FailReads(file)
	c.Process().Kill()
	c.Start()
	s.erratic = true // it runs for a moment after each restart
	return end
}

func damageFile(s *strike) (end func()) {
	return s.damage(drawFilter(s.r), oneOf(s.r, kernel.Damages...))
}

// flipBit is the damage that only a checksum shows.
func flipBit(s *strike) (end func()) { return s.damage(deploy.IsIncremental, kernel.FlippedBit) }

// damage damages a file while its component or its machine is down.
func (s *strike) damage(eligible func(file string) bool, how kernel.Damage) (end func()) {
	if len(s.group.Machines()) < 3 || s.spareIsUsed() {
		return nil
	}
	c, file := s.chooseFile(eligible)
	if file == "" {
		return nil
	}
	c.Process().Kill()
	if end = c.Start; oneIn(s.r, 2) {
		s.describe("in a power cut")
		s.component, end = nil, crashMachine(s)
	}
	if s.machine.Damage(file, how, s.r) {
		s.describe("%s", how)
		s.rollsBack = deploy.IsIncremental(file) && (how == kernel.Older || how == kernel.Cut || how == kernel.Empty)
		s.group.RolledBack = s.group.RolledBack || s.rollsBack
	}
	return end
}

// drawFilter returns which files a fault may strike: in half of the cases only the data and the raft log. The generated
// settings are left to package table, because serve may rightly exit for them.
func drawFilter(r *rand.Rand) func(file string) bool {
	if oneIn(r, 2) {
		return func(file string) bool { return !strings.Contains(file, ".toml") }
	}
	return func(file string) bool {
		return filepath.Base(file) == "raft.db" || filepath.Base(filepath.Dir(file)) == "appendonlydir"
	}
}

// chooseFile narrows the fault to a file that a node or a sentinel uses. It returns "" if none is eligible.
func (s *strike) chooseFile(eligible func(file string) bool) (c *deploy.Component, file string) {
	if c = s.machine.Node; c == nil || s.role == leader || oneIn(s.r, 6) {
		c = s.machine.Sentinel
	}
	files := slices.DeleteFunc(s.machine.Files(c.Dir()), func(file string) bool {
		return !eligible(file) || strings.Contains(file, "/unused-")
	})
	if len(files) == 0 {
		return nil, ""
	}
	s.component, file = c, oneOf(s.r, files...)
	s.describe("%s", strings.TrimPrefix(file, deploy.Dir+"/"))
	return c, file
}

// rememberFiles notes the state to which the damage of a round may roll a file back.
func (d *day) rememberFiles(r round) {
	if !slices.ContainsFunc(r.events, func(e event) bool { return e.kind.name == damagedFile }) {
		return
	}
	for _, g := range d.sites.groups {
		for _, m := range g.Machines() {
			m.Remember(deploy.Dir)
		}
	}
}
