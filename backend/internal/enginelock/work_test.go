package enginelock

import "testing"

func TestLookTellsOneCommandFromMany(t *testing.T) {
	var l Lock
	l.Init()
	for i, step := range []struct {
		do   func()
		work Work
		same bool
	}{
		{l.LockDuringScript, Command, false},
		{func() {}, Command, true},
		{func() { l.Begin(Command) }, Command, false},
		{func() { l.Unlock(); l.LockDuringScript() }, Command, false},
		{func() { l.Unlock(); l.Lock() }, Upkeep, false},
		{func() { l.Begin(Stream) }, Stream, false},
		{func() {}, Stream, true},
		{l.Unlock, None, false},
	} {
		step.do()
		if work, same := l.Look(); work != step.work || same != step.same {
			t.Errorf("step %d: work %d, same %v", i, work, same)
		}
	}
}
