package standby

import (
	"testing"
	"time"
)

func TestLagIsTheDelayOfTheStream(t *testing.T) {
	start := time.Now()
	for _, delay := range []time.Duration{0, 200 * time.Millisecond, 1500 * time.Millisecond, 20 * time.Second, 2 * time.Hour} {
		m, end := lagMeter{current: start}, delay+time.Minute
		for at := time.Duration(0); at <= end; at += lagInterval { // the source writes a byte each nanosecond
			if at%pollInterval == 0 {
				m.add(sample{start.Add(at), uint64(at)})
			}
			m.reach(uint64(max(at-delay, 0)), start.Add(at))
		}
		if got := m.lag(start.Add(end)); got < delay || got > delay+min(delay, pollInterval) || len(m.ahead) > maxSamples {
			t.Errorf("a delay of %v is measured as %v, with %d samples", delay, got, len(m.ahead))
		}
		if got := m.lag(start.Add(end + time.Minute)); got < delay+time.Minute {
			t.Errorf("a minute into a cut, a delay of %v is measured as %v", delay, got)
		}
	}
}
