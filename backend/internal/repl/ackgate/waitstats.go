package ackgate

import (
	"sync"
	"time"

	"holdfast/backend/internal/latency"
	"holdfast/backend/protocol"
)

// WaitStats measures how long replies wait for replica acknowledgements and, with appendfsync always,
// for the disk. A batch of replies counts once. All event loops share it.
type WaitStats struct {
	mu       sync.Mutex
	times    latency.Times
	total    time.Duration
	timeouts int64 // number of replies replaced with a -NOACKS error because their wait timed out

	fresh  protocol.Timing // the waits that are not in recent yet
	recent protocol.TimingWindow
}

// Released records the waiting times of the oldest n batches of replies in p, which are now being
// sent.
func (w *WaitStats) Released(p *PendingReplies, n int) {
	now := time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	for i := range p.batches[:n] {
		took := now.Sub(p.batches[i].since)
		w.total += took
		w.times.Add(took)
		w.fresh.Add(took, "")
	}
}

// TimedOut counts replies that were dropped because their acknowledgements did not arrive in time.
func (w *WaitStats) TimedOut(replies int, waited time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timeouts += int64(replies)
	w.fresh.Add(waited, "")
}

// Recent returns the waits of the last minute. The node calls it at least once a second.
func (w *WaitStats) Recent(now time.Time) protocol.Timing {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.recent.Take(&w.fresh, now)
	return w.recent.Sum(protocol.StageConfirmation, now)
}

// Reset sets all counters to 0 (CONFIG RESETSTAT).
func (w *WaitStats) Reset() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.times, w.total, w.timeouts = latency.Times{}, 0, 0
}

// Waits is a copy of the counters of WaitStats, in the form that INFO prints.
type Waits struct {
	Count       int64 // number of batches of replies that had to wait
	Usec        int64 // total waiting time of all batches, in microseconds
	Percentiles string
	Timeouts    int64
}

// Waits returns the counters.
func (w *WaitStats) Waits() Waits {
	w.mu.Lock()
	defer w.mu.Unlock()
	waits := w.counts()
	waits.Percentiles = w.times.Percentiles(50, 99, 99.9)
	return waits
}

// Counts returns the counters without the percentiles, which are expensive to compute.
func (w *WaitStats) Counts() Waits {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.counts()
}

func (w *WaitStats) counts() Waits {
	return Waits{Count: w.times.Len(), Usec: w.total.Microseconds(), Timeouts: w.timeouts}
}
