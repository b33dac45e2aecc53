package datadir

import (
	"testing"
	"time"
)

// A released node refuses its former sentinels, and obeys the first others without a wait.
func TestReleasedNode(t *testing.T) {
	now := time.Now()
	p := Promise{Group: "g", Epoch: 3, Founding: "old", Released: true}
	var f Founding
	f.Start("old", now)
	for _, step := range []struct {
		sender string
		obeyed bool
	}{{"old", false}, {"new", true}, {"third", false}, {"old", false}} {
		if err := f.Admit(Order{Founding: step.sender, Changes: true}, p, now); (err == nil) != step.obeyed {
			t.Errorf("a command from %s: %v", step.sender, err)
		}
	}
	left := p.Leave()
	if p.HasLeft() || !left.HasLeft() || !left.HasHad("g") || left.Epoch != 3 {
		t.Errorf("after leaving: %+v", left)
	}
	if f.Admit(Order{Founding: "old", Changes: true}, left, now) == nil {
		t.Error("a delayed command took the node back into its group")
	}
}
