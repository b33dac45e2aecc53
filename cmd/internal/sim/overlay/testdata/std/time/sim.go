package time

import "runtime"

// SimSkipped is the number of seconds by which Now is ahead of the timers' clock.
var SimSkipped int64

// simInherit makes a timer's function run in the process that sets the timer.
func simInherit(f func()) func() {
	var s runtime.Simulator
	group := s.Enter(nil)
	s.Enter(group)
	if group == nil {
		return f
	}
	return func() {
		s.Enter(group)
		s.Checkpoint()
		f()
	}
}
