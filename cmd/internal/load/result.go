package load

import (
	"strings"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// The histograms record latencies from 1 µs to 2 minutes with three significant digits. A longer
// latency is recorded as 2 minutes.
const (
	maxLatency = 2 * time.Minute
	digits     = 3
)

func newHistogram() *hdrhistogram.Histogram {
	return hdrhistogram.New(1, maxLatency.Microseconds(), digits)
}

func record(h *hdrhistogram.Histogram, d time.Duration) {
	h.RecordValue(min(max(d.Microseconds(), 1), maxLatency.Microseconds()))
}

// Result is the outcome of one load run.
type Result struct {
	Elapsed   time.Duration
	Sent      int64
	Succeeded int64                   // replies that were not errors
	Errors    map[string]int64        // number of failures of each kind; see Kind
	Pause     time.Duration           // the longest time without any successful reply: what users of the service saw
	Latency   *hdrhistogram.Histogram // latencies of the successful requests
	Slowest   time.Duration           // the longest wait for a reply of any kind
}

// Rate returns the successful requests per second.
func (r *Result) Rate() float64 {
	if r.Elapsed <= 0 {
		return 0
	}
	return float64(r.Succeeded) / r.Elapsed.Seconds()
}

// Percentile returns the latency below which p percent of the successful
// requests lay.
func (r *Result) Percentile(p float64) time.Duration {
	return time.Duration(r.Latency.ValueAtPercentile(p)) * time.Microsecond
}

// Failed returns the number of requests that brought an error or no reply.
func (r *Result) Failed() int64 {
	var n int64
	for _, v := range r.Errors {
		n += v
	}
	return n
}

// merge adds the counts and latencies of one connection to r.
func (r *Result) merge(c *tally) {
	r.Sent += c.sent
	r.Succeeded += c.succeeded
	for kind, n := range c.errors {
		r.Errors[kind] += n
	}
	r.Latency.Merge(c.latency)
	r.Slowest = max(r.Slowest, c.slowest)
}

// tally is one connection's part of a Result. One goroutine owns it.
type tally struct {
	sent, succeeded int64
	errors          map[string]int64
	latency         *hdrhistogram.Histogram
	slowest         time.Duration
}

func newTally() *tally {
	return &tally{errors: make(map[string]int64), latency: newHistogram()}
}

// Kinds of errors other than error replies.
const (
	KindDial    = "cannot connect"
	KindLost    = "connection lost"
	KindTimeout = "no reply in time"
)

// Kind returns the error code of an error reply, which is the first word of its text. For Holdfast's
// code "UNKNOWN outcome", it returns both words.
func Kind(reply []byte) string {
	text := strings.TrimRight(string(reply), "\r\n")
	text = strings.TrimPrefix(text, "-")
	word, rest, _ := strings.Cut(text, " ")
	if word == "UNKNOWN" && strings.HasPrefix(rest, "outcome") {
		return "UNKNOWN outcome"
	}
	return word
}

// pauses measures the longest interval in which no connection received a successful reply.
type pauses struct {
	start   time.Time
	last    atomic.Int64 // time of the latest successful reply, in nanoseconds since start
	longest atomic.Int64
}

func newPauses() *pauses { return &pauses{start: time.Now()} }

// success records a success at now. Calls may arrive out of order; one older than the latest is ignored.
func (p *pauses) success(now time.Time) {
	at := int64(now.Sub(p.start))
	for {
		last := p.last.Load()
		if at <= last {
			return
		}
		if p.last.CompareAndSwap(last, at) {
			p.noteGap(at - last)
			return
		}
	}
}

// finish returns the longest pause. The time from the last successful reply until now also counts as a
// pause, in case the service never recovered.
func (p *pauses) finish(now time.Time) time.Duration {
	p.noteGap(int64(now.Sub(p.start)) - p.last.Load())
	return time.Duration(p.longest.Load())
}

func (p *pauses) noteGap(gap int64) {
	for {
		longest := p.longest.Load()
		if gap <= longest || p.longest.CompareAndSwap(longest, gap) {
			return
		}
	}
}
