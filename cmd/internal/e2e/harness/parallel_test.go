package harness

import "testing"

func TestAdmission(t *testing.T) {
	tests := []struct {
		name      string
		running   string
		next      string
		fullFor   int // the number of samples that find no room
		endsAfter int // the sample during which the running test ends
		want      int // samples before the next test begins
	}{
		{name: "room", running: "TestA", next: "TestB", want: 1},
		{name: "room later", running: "TestA", next: "TestB", fullFor: 3, want: 4},
		{name: "the other test ends", running: "TestA", next: "TestB", fullFor: 100, endsAfter: 2, want: 2},
		{name: "only the parent runs", running: "TestA", next: "TestA/x/y", fullFor: 100, want: 0},
		{name: "a similar name is no parent", running: "TestA", next: "TestAB/x", fullFor: 3, want: 4},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			a, samples := &admission{running: map[string]bool{}}, 0
			a.hasRoom = func() bool {
				samples++
				if samples == test.endsAfter {
					a.leave(test.running)
				}
				return samples > test.fullFor
			}
			a.admit(test.running)
			a.leaveParents(test.next)
			a.admit(test.next)
			if samples != test.want {
				t.Errorf("the test began after %d samples, want %d", samples, test.want)
			}
		})
	}
}

func TestRunnableThreadsIncludeTheCaller(t *testing.T) {
	if n := runnableThreads(); n < 1 {
		t.Errorf("%d threads are runnable", n)
	}
}
