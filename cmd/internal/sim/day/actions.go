package main

const (
	switchover = "switchover"
	leave      = "leave"
	rewrite    = "rewrite"
	fullResync = "full resync"
)

var actions = []*kind{
	{switchover, 5, action, delays, perform(func(s *strike) error { return s.group.Switchover() })},
	{"client pause", 2, action, delays, perform(func(s *strike) error { return s.group.Pause(s.r) })},
	{rewrite, 2, action, delays, perform(func(s *strike) error { return s.group.Rewrite(s.machine) })},
	{fullResync, 3, action, delays, perform(resync)},
	{"restart", 2, action, stops, perform(func(s *strike) error { return s.group.Restart(s.machine) })},
	{"join", 1, action, delays, perform(func(s *strike) error { return s.group.Join() })},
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
