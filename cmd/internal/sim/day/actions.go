package main

import (
	"fmt"
	"slices"
)

const (
	switchover = "switchover"
	join       = "join"
	leave      = "leave"
	rewrite    = "rewrite"
	fullResync = "full resync"
)

var actions = []*kind{
	{switchover, 5, action, delays, perform(switchMaster)},
	{"client pause", 2, action, delays, perform(func(s *strike) error { return s.group.Pause(s.r) })},
	{rewrite, 2, action, delays, perform(func(s *strike) error { return s.group.Rewrite(s.machine) })},
	{fullResync, 3, action, delays, perform(resync)},
	{"restart", 2, action, stops, perform(func(s *strike) error { return s.group.Restart(s.machine) })},
	{join, 1, action, delays, perform(func(s *strike) error { return s.group.Join() })},
	{leave, 1, action, stops, remove},
	{"change of a user", 3, action, delays, perform(func(s *strike) error { return s.group.ChangeUser(s.r) })},
	{"change of a setting", 3, action, delays, perform(func(s *strike) error { return s.group.ChangeSetting(s.r) })},
}

// perform makes an event of an action. Beside faults, any action may fail.
func perform(act func(*strike) error) func(*strike) func() {
	return func(s *strike) func() {
		return func() {
			if err := act(s); err != nil {
				say("event %d has failed: %v", s.number, err)
			}
		}
	}
}

// switchMaster names the next master in one of three cases, and checks the outcome.
func switchMaster(s *strike) error {
	replicas := except(servers(s.group), s.group.Master())
	if len(replicas) == 0 || !oneIn(s.r, 3) {
		return s.group.Switchover()
	}
	to := oneOf(s.r, replicas...)
	say("event %d names %s as the next master", s.number, to.Name)
	result := s.group.SwitchTo(to)
	excuses := func(o *strike) bool { // a fault of more than one component may reach the old master too
		return o != s && (o.to.IsZero() || o.to.After(s.from)) && (o.machine == result.Skipped || o.component == nil)
	}
	switch {
	case result.Err == nil && !result.Reached:
		s.day.report(fmt.Errorf("switchover: the command has succeeded, but %s has not been the master", to.Name))
	case result.Skipped != nil && !slices.ContainsFunc(s.day.strikes, excuses):
		s.day.report(fmt.Errorf("switchover: a third machine has replaced %s, which is healthy: %w", result.Skipped.Name, result.Err))
	}
	return result.Err
}

func resync(s *strike) error {
	s.role = replica
	s.machine = s.victim()
	return s.group.ForceResync(s.machine)
}

func remove(s *strike) func() {
	if s.spareIsUsed() {
		return nil
	}
	return perform(func(s *strike) error { return s.group.Leave(s.machine) })(s)
}
