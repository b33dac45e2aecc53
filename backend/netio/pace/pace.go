// Package pace aligns periodic work to whole multiples of its period. An idle process then wakes a few times
// a second instead of a hundred, and processes that poll each other on one machine wake together. In an idle
// process, the wake-ups cost more than the work.
package pace

import "time"

// Until returns how long it is until the next multiple of period.
func Until(period time.Duration) time.Duration {
	now := time.Now()
	return now.Truncate(period).Add(period).Sub(now)
}

// Passed reports whether the clock has crossed a multiple of period since the given time. It uses
// elapsed time, so setting the wall clock back does not stall the caller.
func Passed(at time.Time, period time.Duration) bool {
	return time.Since(at) >= period-Until(period)
}

// Timer fires at the multiples of a period. Next has to be called each time that it has fired.
type Timer struct {
	*time.Timer
	period, phase time.Duration
}

// NewTimer returns a Timer that fires at the next multiple of period.
func NewTimer(period time.Duration) *Timer {
	return &Timer{Timer: time.NewTimer(Until(period)), period: period}
}

// Next rearms the timer.
func (t *Timer) Next() {
	wait := Until(t.period) - t.period + t.phase
	if wait <= 0 {
		wait += t.period
	}
	t.Reset(wait)
}

// SetPeriod changes the period, from now on.
func (t *Timer) SetPeriod(period time.Duration) { t.Set(period, 0) }

// Set changes the period and rearms the timer to fire at each multiple of period plus the offset
// phase, which must be less than period. Different offsets spread out the work of many timers.
func (t *Timer) Set(period, phase time.Duration) {
	t.period, t.phase = period, phase
	t.Next()
}
