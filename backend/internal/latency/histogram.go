package latency

import (
	"math/bits"
	"time"
)

// Histogram counts calls by duration, in buckets of up to 1, 2, 4, … µs. It is less precise than the
// type Times, but has a fixed size and costs only a few instructions per call, so it can always be
// enabled. The zero value is empty.
type Histogram struct {
	counts [buckets]int64 // number of calls in each duration bucket; the last bucket has no upper bound
	total  int64          // total duration of all calls in ns
}

const (
	buckets   = 22
	firstBits = 10 // the first bucket ends at 2^10 ns
)

// Add counts a call that took ns nanoseconds.
func (h *Histogram) Add(ns int64) {
	h.counts[min(bits.Len64(uint64(ns)>>firstBits), buckets-1)]++
	h.total += ns
}

// Calls returns the number of calls.
func (h *Histogram) Calls() (calls uint64) {
	for _, n := range h.counts {
		calls += uint64(n)
	}
	return calls
}

// Seconds returns the number of calls, their total duration, and a map from each bucket's upper bound
// to the number of calls that took at most that long. All durations are in seconds.
func (h *Histogram) Seconds() (calls uint64, total float64, within map[float64]uint64) {
	within = make(map[float64]uint64, buckets-1)
	for i, n := range h.counts {
		calls += uint64(n)
		if i < buckets-1 {
			within[time.Duration(1<<(firstBits+i)).Seconds()] = calls
		}
	}
	return calls, time.Duration(h.total).Seconds(), within
}
