package vitals

import (
	"testing"
	"time"

	"holdfast/backend/internal/enginelock"
)

func TestGauge(t *testing.T) {
	const ms, limit = time.Millisecond, 10 * time.Second
	for name, c := range map[string]struct {
		look                   look
		times                  int
		limit                  time.Duration
		stuck, busy, throttled bool
	}{
		"idle":                     {look: look{gap: time.Second, work: enginelock.None}, times: 20, limit: limit},
		"one command to the limit": {look: look{gap: 50 * ms, same: true}, times: 200, limit: limit, busy: true},
		"one command past it":      {look: look{gap: 50 * ms, same: true}, times: 201, limit: limit, busy: true, stuck: true},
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
		if v := g.vitals(c.limit); v.Stuck != c.stuck || v.Busy != c.busy || v.Throttled() != c.throttled {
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
