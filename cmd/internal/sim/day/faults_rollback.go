package main

import (
	"math/rand/v2"
	"time"

	"holdfast/cmd/internal/sim/deploy"
)

var (
	diskSnapshot = &kind{"snapshot of the disk", 0, action, delays, atOnce(takeSnapshot)}
	revocation   = &kind{"edit of the users' files", 0, action, delays, atOnce(revoke)}
	rollback     = &kind{"rolled-back disk", 0, oneMachine, powerLoss | wipes, rollBack}
)

// addRollback gives the nodes of some days an ACL file, and adds a scene in which the operator takes a right away in
// all these files. A replica's whole disk then returns to a snapshot from before that edit.
func (p *plan) addRollback(r *rand.Rand) {
	if p.machines < 3 || !oneIn(r, 10) {
		return
	}
	p.tuning["node.aclfile"] = deploy.UsersFile
	pause := func() time.Duration { return between(r, 10*time.Millisecond, 2*time.Second) }
	events := []event{{kind: diskSnapshot, role: replica}, {kind: revocation, gap: pause()}}
	if oneIn(r, 3) {
		events = append(events, event{kind: kindNamed(oneOf(r, switchover, rewrite)), role: master, gap: pause()})
	}
	p.addScene(r, "rollback", noVerdict, append(events, event{kind: rollback, role: imaged, gap: 500*time.Millisecond + pause(), length: pause()})...)
}

func takeSnapshot(s *strike) error {
	s.machine.Snapshot()
	return nil
}

// revoke must succeed, because the group is whole.
func revoke(s *strike) error {
	how := oneOf(s.r, deploy.Revocations...)
	s.describe("%s", how.Name)
	s.day.report(s.group.Revoke(how))
	return nil
}

// rollBack strikes only a replica, and only if the others are a majority.
func rollBack(s *strike) (end func()) {
	if master := s.group.Master(); !s.machine.HasSnapshot() || master == nil || master == s.machine || len(s.group.Machines()) < 3 {
		return nil
	}
	s.machine.RollBack()
	return s.machine.Boot
}
