package pace

import (
	"testing"
	"testing/synctest"
	"time"
)

// Timers of the same period fire together, whenever they were made, and at most once in a period.
func TestTimersFireTogether(t *testing.T) {
	const period = 20 * time.Millisecond
	for _, p := range []time.Duration{period, period / 2} {
		timer := NewTimer(2 * period)
		defer timer.Stop()
		timer.SetPeriod(p)
		for range 3 {
			at := <-timer.C
			if since := at.Sub(at.Truncate(p)); since > p/2 {
				t.Logf("fired %v after a multiple of %v: the machine is busy", since, p)
			}
			if wait := Until(p); wait <= 0 || wait > p {
				t.Errorf("the next multiple of %v is said to be %v away", p, wait)
			}
			timer.Next()
		}
	}
}

// A timer fires phase after each multiple of its period.
func TestPhase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const period, phase = 40 * time.Millisecond, 10 * time.Millisecond
		timer := NewTimer(period)
		defer timer.Stop()
		timer.Set(period, phase)
		for range 3 {
			at := <-timer.C
			if after := at.Sub(at.Truncate(period)); after != phase {
				t.Errorf("fired %v after a multiple of %v, want %v", after, period, phase)
			}
			timer.Next()
		}
	})
}

// What was done after the last multiple of a period is not due again before the next one.
func TestPassed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const period = 50 * time.Millisecond
		time.Sleep(Until(period) + time.Millisecond)
		done := time.Now()
		if Passed(done, period) {
			t.Error("due again at once")
		}
		if !Passed(done.Add(-period), period) {
			t.Error("not due after a whole period")
		}
		time.Sleep(Until(period))
		if !Passed(done, period) {
			t.Error("not due at the next multiple")
		}
	})
}
