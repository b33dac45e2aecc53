package latency

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	hdr "github.com/HdrHistogram/hdrhistogram-go"
)

// Times is a histogram of how long calls took, precise to two digits. The zero value is empty and
// takes only a pointer.
type Times struct {
	counts *hdr.Histogram // call durations in ns; nil before the first Add
}

// The histogram's range in ns and its precision in significant digits (server.h, LATENCY_HISTOGRAM_*).
const (
	shortest = 1
	longest  = int64(time.Second)
	digits   = 2
)

// Add counts a call. A call of more than a second counts as one second.
func (t *Times) Add(took time.Duration) {
	if t.counts == nil {
		t.counts = hdr.New(shortest, longest, digits)
	}
	_ = t.counts.RecordValue(min(max(int64(took), shortest), longest)) // cannot fail: the value is clamped to the histogram's range
}

// Len returns the number of counted calls.
func (t *Times) Len() int64 {
	if t.counts == nil {
		return 0
	}
	return t.counts.TotalCount()
}

// Percentiles formats the given latency percentiles in µs, as INFO does: p50=0.512,p99.9=12.031. Before
// the first call the values are 0.
func (t *Times) Percentiles(of ...float64) string {
	var out []string
	for _, p := range of {
		usec := 0.
		if t.counts != nil {
			usec = float64(t.counts.ValueAtPercentile(p)) / 1000
		}
		out = append(out, fmt.Sprintf("p%s=%.3f", strconv.FormatFloat(p, 'f', -1, 64), usec))
	}
	return strings.Join(out, ",")
}

// Step says how many calls took at most Usec µs.
type Step struct{ Usec, Calls int64 }

// Steps returns the cumulative numbers of calls that took at most 1, 2, 4, … µs. It omits a step that
// adds no calls to the previous one (latency.c, fillCommandCDF).
func (t *Times) Steps() (steps []Step) {
	if t.counts == nil {
		return nil
	}
	const perPower = 128                                // buckets per power of two at a precision of two digits
	bound, sum, told := int64(1024), int64(0), int64(0) // bound in ns
	tell := func() {
		if sum > told {
			steps, told = append(steps, Step{(bound + bound/perPower - 1) / int64(time.Microsecond), sum}), sum
		}
	}
	for _, bar := range t.counts.Distribution() {
		for bar.From > bound {
			tell()
			bound *= 2
		}
		sum += bar.Count
	}
	tell()
	return steps
}
