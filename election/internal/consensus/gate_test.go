package consensus

import (
	"testing"
	"time"
)

func TestPatienceWithTheLeadersDisk(t *testing.T) {
	for name, c := range map[string]struct{ timeout, follower, want time.Duration }{
		"fast followers": {DefaultTimeout, 0, 750 * time.Millisecond},
		"slow followers": {DefaultTimeout, time.Second, 2 * time.Second},
		"long timeout":   {time.Second, 0, 3 * time.Second},
		"short timeout":  {50 * time.Millisecond, 0, 400 * time.Millisecond},
	} {
		if got := newGate(nil, c.timeout, nil).patience(c.follower); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
