package health

import (
	"slices"
	"testing"
	"time"

	"holdfast/backend/internal/enginelock"
)

func TestGauge(t *testing.T) {
	const ms, limit = time.Millisecond, 10 * time.Second
	for name, c := range map[string]struct {
		look                                         look
		times                                        int
		limit                                        time.Duration
		overdue, stuck, restartable, busy, throttled bool
	}{
		"idle":                     {look: look{gap: time.Second, work: enginelock.None}, times: 20, limit: limit},
		"one command to the limit": {look: look{gap: 50 * ms, same: true}, times: 200, limit: limit, busy: true},
		"one command past it":      {look: look{gap: 50 * ms, same: true}, times: 201, limit: limit, busy: true, overdue: true},
		"it does not end":          {look: look{gap: 50 * ms, same: true}, times: 221, limit: limit, busy: true, overdue: true, stuck: true, restartable: true},
		"one from the master":      {look: look{gap: 50 * ms, same: true, work: enginelock.Stream}, times: 221, limit: limit, busy: true, stuck: true},
		"no limit":                 {look: look{gap: 50 * ms, same: true}, times: 999, busy: true},
		"many commands":            {look: look{gap: 50 * ms}, times: 999, limit: limit, busy: true},
		"saving or loading":        {look: look{gap: 50 * ms, same: true, work: enginelock.Upkeep}, times: 999, limit: limit, busy: true},
		"frozen once in a command": {look: look{gap: time.Hour, late: time.Hour, same: true}, times: 1, limit: limit},
		"runs 10 ms in 500":        {look: look{gap: 500 * ms, late: 480 * ms, cpu: 10 * ms, work: enginelock.None}, times: 3, throttled: true},
		"runs 5 ms in 100":         {look: look{gap: 100 * ms, late: 80 * ms, cpu: 5 * ms, work: enginelock.None}, times: 15, throttled: true},
		"late from its own load":   {look: look{gap: 100 * ms, late: 80 * ms, cpu: 90 * ms}, times: 999, busy: true},
	} {
		var g gauge
		for range c.times {
			g.add(c.look)
		}
		if g.overdue(c.limit) != c.overdue {
			t.Errorf("%s: overdue is not %v", name, c.overdue)
		}
		if v := g.vitals(c.limit); v.Stuck != c.stuck || v.Restartable != c.restartable || v.Busy != c.busy || v.Throttled() != c.throttled {
			t.Errorf("%s: %+v", name, v)
		}
		for range 5 {
			g.add(look{gap: time.Second, work: enginelock.None})
		}
		if v := g.vitals(c.limit); !v.Healthy() || v.Busy {
			t.Errorf("%s, five seconds later: %+v", name, v)
		}
	}
}

func TestBusyWithoutCPUTime(t *testing.T) {
	const ms = time.Millisecond
	late, waits, works := look{gap: 150 * ms, late: 100 * ms}, look{gap: 50 * ms, cpu: ms}, look{gap: 50 * ms, cpu: 10 * ms}
	after := func(first, rest look, n int) []look { return append([]look{first}, slices.Repeat([]look{rest}, n)...) }
	for name, c := range map[string]struct {
		cycle []look
		want  bool
	}{
		"always late":                      {[]look{late}, false},
		"sometimes late, and hardly runs":  {after(late, waits, 15), false},
		"sometimes late, and works":        {after(late, works, 15), true},
		"works in bursts":                  {after(works, late, 5), true},
		"commands that wait, rarely late":  {after(late, waits, 200), true},
		"works between long pauses":        {after(look{gap: time.Minute, late: time.Minute}, works, 1), true},
		"has just finished a long command": {append(after(late, look{gap: 150 * ms, late: 100 * ms, same: true}, 30), late, late), true},
	} {
		var g gauge
		for _, l := range slices.Repeat(c.cycle, 30) {
			g.add(l)
		}
		if v := g.vitals(0); v.Busy != c.want {
			t.Errorf("%s: %+v", name, v)
		}
	}
}

func TestReading(t *testing.T) {
	const ms, limit = time.Millisecond, 10 * time.Second
	free := look{gap: 50 * ms, work: enginelock.None}
	slow := look{gap: 50 * ms, clientTurn: true, waiters: true}
	script := func(ran time.Duration) look { return look{gap: 50 * ms, script: ran, waiters: true} }
	times := func(n int, l ...look) []look { return slices.Repeat(l, n) }
	for name, c := range map[string]struct {
		looks []look
		limit time.Duration
		want  bool
	}{
		"a command or pipeline to the limit": {times(200, slow), limit, true},
		"past the limit":                     {times(221, slow), limit, false},
		"no limit":                           {times(999, slow), 0, true},
		"a series, between two reads":        {times(9, append(times(60, slow), free)...), limit, true},
		"a second after the last read":       {append(times(60, slow), times(20, free)...), limit, false},
		"a slow script":                      {times(1, script(9*time.Second)), limit, true},
		"a script past the limit":            {times(1, script(12*time.Second)), limit, false},
		"many short scripts":                 {times(99, script(ms)), limit, false},
		"many short commands":                {times(99, look{gap: 50 * ms, waiters: true}), limit, false},
		"a slow read that delays nothing":    {times(99, look{gap: 50 * ms, clientTurn: true}), limit, false},
	} {
		var g gauge
		for _, l := range c.looks {
			g.add(l)
		}
		if got := g.vitals(c.limit).Reading; got != c.want {
			t.Errorf("%s: reading is %v", name, got)
		}
	}
}
