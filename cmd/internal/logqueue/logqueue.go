// Package logqueue keeps a process running while its log is slow or hangs, as a failing disk or a full pipe does.
//
//  1. Only the queue's goroutine touches the sink. It writes each line separately, because processes may share the sink.
//  2. While the sink keeps up, a caller waits until its line is written. Nothing else saves the last lines before a
//     panic in another goroutine, a fatal error of the runtime, or SIGKILL.
//  3. The time in the sink comes out of a budget, and nobody waits beyond that. So a slow sink takes only a small share
//     of the callers' time, and a wait for a busy core between two writes does not count against the sink.
//  4. A full queue drops its oldest lines, and reports their number in their place.
//
// The lines that a slow sink has not taken are lost when the process ends.
package logqueue

import (
	"bytes"
	"io"
	"log/slog"
	"sync"
	"time"

	"holdfast/cmd/internal/journal"
)

const (
	maxBytes   = 1 << 20                // of waiting lines; as many again may be on their way to the sink
	maxBudget  = 50 * time.Millisecond  // outlasts a wait for a busy core, and is far below any failure timeout
	lineCredit = 100 * time.Microsecond // added to the budget for each written line, so that a healthy sink sustains a burst
	timeShare  = 50                     // the budget also grows by the elapsed time divided by this
	maxWait    = 250 * time.Millisecond // for one line, including the time in which the goroutine has no core
	flushLimit = time.Second
)

// Queue is a writer that never waits long for its sink. It is safe for concurrent use.
type Queue struct {
	sink   io.Writer
	direct *slog.Logger

	mu       sync.Mutex
	waiting  []line
	size     int           // bytes in waiting
	dropped  int           // lines missing before waiting[0]
	drained  chan struct{} // closed when the goroutine ends; nil if none runs
	writing  time.Time     // when the running write to the sink began; zero if none runs
	budget   time.Duration // how much of the sink's time callers may wait for
	refilled time.Time
}

type line struct {
	text    []byte
	level   slog.Level
	written chan struct{}
}

// New returns a queue in front of sink. It reports dropped lines to direct, which must write to sink itself. The
// queue has a goroutine only while it has lines, and Flush waits for that.
func New(sink io.Writer, direct *slog.Logger) *Queue {
	return &Queue{sink: sink, direct: direct}
}

// Write queues whole lines as information. It never fails.
func (q *Queue) Write(text []byte) (int, error) { return q.At(slog.LevelInfo).Write(text) }

// At implements journal.Relay.
func (q *Queue) At(level slog.Level) io.Writer { return levelWriter{q, level} }

type levelWriter struct {
	queue *Queue
	level slog.Level
}

func (w levelWriter) Write(text []byte) (int, error) {
	l := line{bytes.Clone(text), w.level, make(chan struct{})}
	w.queue.add(l)
	w.queue.await(l)
	return len(text), nil
}

// add queues l, and refills the budget.
func (q *Queue) add(l line) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.size += len(l.text); q.size > maxBytes && len(q.waiting) > 0; q.dropped++ {
		q.size -= len(q.waiting[0].text)
		q.waiting[0], q.waiting = line{}, q.waiting[1:]
	}
	q.waiting = append(q.waiting, l)
	if q.drained == nil {
		q.drained = make(chan struct{})
		go q.drain()
	}
	now := time.Now()
	q.budget, q.refilled = min(maxBudget, q.budget+now.Sub(q.refilled)/timeShare), now
}

// patience returns how much longer the sink may keep a caller waiting.
func (q *Queue) patience() time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.writing.IsZero() {
		return q.budget
	}
	return q.budget - time.Since(q.writing)
}

// await waits until l is written, or the sink has proved slow.
func (q *Queue) await(l line) {
	end := time.Now().Add(maxWait)
	for limit := q.patience(); limit > 0; limit = min(q.patience(), time.Until(end)) {
		select {
		case <-l.written:
			return
		case <-time.After(limit):
		}
	}
}

// drain writes lines until none is left.
func (q *Queue) drain() {
	for lines, dropped := q.take(); len(lines) > 0; lines, dropped = q.take() {
		if dropped > 0 {
			q.charge(func() {
				q.direct.Warn("The log has fallen behind and dropped lines: check its disk, or the program that reads it", "dropped", dropped)
			})
		}
		for _, l := range lines {
			q.charge(func() { _, _ = journal.At(q.sink, l.level).Write(l.text) }) // there is nowhere to report an error
			close(l.written)
		}
	}
}

// charge takes the time of a write out of the budget. A short timer fires late, so the budget may go slightly into debt.
func (q *Queue) charge(write func()) {
	q.mu.Lock()
	q.writing = time.Now()
	q.mu.Unlock()
	began := time.Now()
	write()
	took := time.Since(began)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.budget, q.writing = max(-time.Millisecond, q.budget-took)+lineCredit, time.Time{}
}

// take empties the queue. If it returns no lines, the goroutine must end.
func (q *Queue) take() (lines []line, dropped int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	lines, dropped = q.waiting, q.dropped
	q.waiting, q.size, q.dropped = nil, 0, 0
	if len(lines) == 0 {
		close(q.drained)
		q.drained = nil
	}
	return lines, dropped
}

// Flush waits until all lines are written, for at most a second. A process calls it before it exits.
func (q *Queue) Flush() {
	q.mu.Lock()
	drained := q.drained
	q.mu.Unlock()
	if drained != nil {
		select {
		case <-drained:
		case <-time.After(flushLimit):
		}
	}
}
