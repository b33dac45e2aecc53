package protocol

import (
	"fmt"
	"sync"
	"time"

	"holdfast/backend/resp"
)

// Stage names what a request waits for.
type Stage string

// A proxy measures the first four stages, and a node the others.
const (
	StageClient       Stage = "client"       // the whole wait, from a request's arrival at the proxy's socket to its reply
	StageProxy        Stage = "proxy"        // the request or its reply is there, and the proxy has not handled it yet
	StageHeld         Stage = "held"         // the proxy has no connection to a node that serves
	StageNetwork      Stage = "network"      // a round trip between the proxy and a node
	StageCommand      Stage = "command"      // the node executes the request
	StageConfirmation Stage = "confirmation" // the reply waits for the replicas and, with appendfsync always, for the disks
	StageDisk         Stage = "disk"         // a write or fsync of the append-only file that can delay replies
)

const (
	// SlowWait is the duration above which a sample counts as slow.
	SlowWait = 10 * time.Millisecond
	// TimingSeconds is the time that a TimingWindow covers.
	TimingSeconds = 60
)

// Timing summarizes the samples of one stage.
type Timing struct {
	Stage       Stage
	Subject     string // the slowest command, or the node at the other end of the network
	Count, Slow int64
	Total, Max  time.Duration
	// Peaks is the sum of each second's slowest sample, if that was slow. Unlike Total, it can be compared between
	// stages, because it does not grow with the number of clients that wait for the same thing.
	Peaks time.Duration
}

// Add counts a sample.
func (t *Timing) Add(d time.Duration, subject string) {
	t.Count++
	t.Total += d
	if d > t.Max {
		t.Max, t.Subject = d, subject
	}
	if d > SlowWait {
		t.Slow++
	}
}

// Merge adds other samples of the same period.
func (t *Timing) Merge(other Timing) {
	t.Count, t.Slow, t.Total, t.Peaks = t.Count+other.Count, t.Slow+other.Slow, t.Total+other.Total, max(t.Peaks, other.Peaks)
	if other.Max > t.Max {
		t.Max, t.Subject = other.Max, other.Subject
	}
}

// TimingWindow holds the recent samples of a stage. It needs no timer, and is safe for concurrent use. A request path
// collects its samples in a Timing, and passes them on in batches.
type TimingWindow struct {
	mu      sync.Mutex
	seconds [TimingSeconds]int64 // the Unix time of each slot
	slots   [TimingSeconds]Timing
}

// Take moves the samples of t into the window.
func (w *TimingWindow) Take(t *Timing, now time.Time) {
	if t.Count == 0 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	i := uint64(now.Unix()) % TimingSeconds
	if w.seconds[i] != now.Unix() {
		w.seconds[i], w.slots[i] = now.Unix(), Timing{}
	}
	w.slots[i].Merge(*t)
	*t = Timing{}
}

// AddSince counts one sample that ends now.
func (w *TimingWindow) AddSince(began time.Time) {
	var t Timing
	t.Add(time.Since(began), "")
	w.Take(&t, began.Add(t.Max))
}

// Sum returns the samples of the last TimingSeconds.
func (w *TimingWindow) Sum(stage Stage, now time.Time) Timing {
	w.mu.Lock()
	defer w.mu.Unlock()
	sum := Timing{Stage: stage}
	for i, t := range &w.slots {
		if age := now.Unix() - w.seconds[i]; age >= 0 && age < TimingSeconds {
			if sum.Merge(t); t.Slow > 0 {
				sum.Peaks += t.Max
			}
		}
	}
	return sum
}

// Timings is what one component has measured.
type Timings []Timing

const timingField = "holdfast_timing"

// InfoLines returns the timings as lines of INFO.
func (ts Timings) InfoLines() string {
	var b []byte
	for i, t := range ts {
		b = fmt.Appendf(b, "%s%d:stage=%s,subject=%s,count=%d,slow=%d,usec=%d,max_usec=%d,peaks_usec=%d\r\n",
			timingField, i, t.Stage, t.Subject, t.Count, t.Slow, t.Total.Microseconds(), t.Max.Microseconds(), t.Peaks.Microseconds())
	}
	return string(b)
}

// ParseTimings reads the lines of Timings.InfoLines. It returns nil for Redis, and for releases before 0.5.0.
func ParseTimings(info resp.Info) (ts Timings) {
	for {
		f := info.Sub(fmt.Sprint(timingField, len(ts)))
		if f["stage"] == "" {
			return ts
		}
		usec := func(name string) time.Duration { return time.Duration(f.Int(name)) * time.Microsecond }
		ts = append(ts, Timing{Stage(f["stage"]), f["subject"], f.Int("count"), f.Int("slow"), usec("usec"), usec("max_usec"), usec("peaks_usec")})
	}
}
