package freshness

import (
	"testing"
	"time"
)

func TestDistance(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		name   string
		polls  []time.Duration
		age    uint64
		nearer bool // than a node at 5 ms
	}{
		{"never polled", nil, 0, false},
		{"first poll", []time.Duration{ms}, 0, true},
		{"about as far", []time.Duration{4600 * time.Microsecond}, 0, false},
		{"a few late answers", []time.Duration{ms, 50 * ms, 50 * ms, 50 * ms}, 0, true},
		{"moved away", []time.Duration{ms, 9 * ms, 9 * ms, 9 * ms, 9 * ms}, 0, false},
		{"moved closer", []time.Duration{9 * ms, 9 * ms, ms}, 0, true},
		{"no longer answers", []time.Duration{ms}, distanceValidFor + 1, false},
	} {
		var d, other Distance
		for _, took := range c.polls {
			d.Observe(took, 1)
		}
		other.Observe(5*ms, 1+c.age)
		if got := d.IsNearer(&other, 1+c.age); got != c.nearer {
			t.Errorf("%s: IsNearer = %v", c.name, got)
		}
	}
}
