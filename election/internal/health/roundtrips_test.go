package health

import (
	"slices"
	"testing"
	"time"
)

func TestRoundTrips(t *testing.T) {
	const ms = time.Millisecond
	fast := slices.Repeat([]time.Duration{ms}, 64)
	for name, c := range map[string]struct {
		replies      []time.Duration
		usual, slack time.Duration
	}{
		"no reply yet":     {nil, 0, 0},
		"fast":             {fast, 0, 8 * ms},
		"one pause":        {append(fast, 900*ms), 0, 8 * ms},
		"lost packets":     {append(fast, 200*ms, ms, 200*ms), 0, 1600 * ms},
		"losses long ago":  {append([]time.Duration{200 * ms, 200 * ms}, fast...), 0, 8 * ms},
		"far, with a dial": {[]time.Duration{800 * ms, 200 * ms}, 200 * ms, 1600 * ms},
		"has become far":   {append(fast, 500*ms, 510*ms, 505*ms), 500 * ms, 3 * time.Second},
	} {
		var r RoundTrips
		for _, d := range c.replies {
			r.Add(d)
		}
		if r.Usual() != c.usual || r.Slack() != c.slack {
			t.Errorf("%s: usually %v with a slack of %v, want %v and %v", name, r.Usual(), r.Slack(), c.usual, c.slack)
		}
	}
}
