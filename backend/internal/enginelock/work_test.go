package enginelock

import "testing"

func TestLookTellsOneCommandFromMany(t *testing.T) {
	var l Lock
	l.Init()
	for i, step := range []struct {
		do         func()
		work       Work
		same, turn bool
	}{
		{l.LockDuringScript, Command, false, false},
		{func() {}, Command, true, true},
		{func() { l.Begin(Command) }, Command, false, true},
		{func() { l.Unlock(); l.LockDuringScript() }, Command, false, false},
		{func() { l.Unlock(); l.Lock() }, Upkeep, false, false},
		{func() { l.Begin(Stream) }, Stream, false, true},
		{func() {}, Stream, true, true},
		{l.Unlock, None, false, false},
	} {
		step.do()
		if work, same, turn := l.Look(); work != step.work || same != step.same || turn != step.turn {
			t.Errorf("step %d: work %d, same work %v, same turn %v", i, work, same, turn)
		}
	}
}
