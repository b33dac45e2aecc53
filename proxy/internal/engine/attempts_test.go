package engine

import (
	"slices"
	"testing"
	"time"
)

func TestOnlyTheLatestTicketEndsAnAttempt(t *testing.T) {
	var a attempts
	old := a.begin("old")
	a.forget()
	next := a.begin("new")
	if a.end(old) || a.state != dialling {
		t.Errorf("the old master's result has ended the attempt: %+v", a)
	}
	if !a.end(next) || a.state != mayDial {
		t.Errorf("the attempt has not ended: %+v", a)
	}
	pause := a.pause()
	if a.end(next) || a.state != pausing || !a.end(pause) || a.state != mayDial {
		t.Errorf("the pause has ended with the wrong ticket: %+v", a)
	}
}

func TestBackoffBeginsAgain(t *testing.T) {
	var a attempts
	for _, reset := range []func(){a.noteOpen, a.forget} {
		var got []time.Duration
		for range 100 {
			got = append(got, a.backoff()/time.Millisecond)
		}
		if got = slices.Compact(got); !slices.Equal(got, []time.Duration{10, 20, 40, 80, 160, 250}) {
			t.Errorf("pauses of %d ms", got)
		}
		if reset(); a.failures != 0 {
			t.Errorf("%d failures are left", a.failures)
		}
	}
}
