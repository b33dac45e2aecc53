package info

import "time"

// recentSeconds is the time that a Recent covers.
const recentSeconds = 10

// Recent tells how much a counter has risen lately, from one sample a second. The counter never falls.
type Recent struct {
	samples [recentSeconds]sample // oldest first
}

type sample struct {
	at    time.Time
	total uint64
}

// Sample records the counter's value.
func (r *Recent) Sample(total uint64, now time.Time) {
	copy(r.samples[:], r.samples[1:])
	r.samples[recentSeconds-1] = sample{now, total}
}

// Rise returns how much the counter has risen to reach total. It skips the old samples of a process that was frozen.
func (r *Recent) Rise(total uint64, now time.Time) uint64 {
	for _, s := range r.samples {
		if now.Sub(s.at) <= recentSeconds*time.Second {
			return total - s.total
		}
	}
	return 0
}
