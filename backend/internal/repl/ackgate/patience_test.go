package ackgate

import (
	"testing"
	"time"
)

func TestPatience(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct{ timeout, busyLimit, sinceReading, want time.Duration }{
		"no holder reads":            {10 * s, 10 * s, time.Hour, 10 * s},
		"a holder reads":             {10 * s, 30 * s, 0, 40 * s},
		"a short timeout":            {s / 10, 10 * s, s, 12 * s},
		"the read has ended":         {s / 10, 10 * s, 3 * s, s / 10},
		"no busy-command-limit":      {10 * s, 0, 0, 0},
		"no limit, and nobody reads": {10 * s, 0, 11 * s, 10 * s},
		"no timeout":                 {0, 10 * s, 0, 0},
	} {
		if got := Patience(c.timeout, c.busyLimit, c.sinceReading); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
