// Package logqueue keeps a process running while its log is slow or hangs, as a failing disk or a full pipe does.
//
//  1. Only the queue's goroutine touches the sink. It writes each line separately, because processes may share the sink.
//  2. While the sink keeps up, a caller waits until its line is written. Nothing else saves the last lines before a
//     panic in another goroutine, a fatal error of the runtime, or SIGKILL.
//  3. Those waits come out of a budget, so a slow sink takes only a small share of the callers' time. After a wait has
//     expired, nobody waits until the sink has taken a line.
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
	stalled  bool          // a wait has expired, and the sink has taken no line since
	budget   time.Duration // how long the next caller may wait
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
	if limit := w.queue.add(l); limit > 0 {
		w.queue.await(l, limit)
	}
	return len(text), nil
}

// add queues l, and returns how long the caller may wait for it.
func (q *Queue) add(l line) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.size += len(l.text); q.size > maxBytes && len(q.waiting) > 0; q.dropped++ {
		q.size -= len(q.waiting[0].text)
		q.waiting[0], q.waiting = line{}, q.waiting[1:]
	}
	q.waiting = append(q.waiting, l)
	if q.drained == nil {
		q.drained, q.stalled = make(chan struct{}), false
		go q.drain()
	}
	if q.stalled {
		return 0
	}
	now := time.Now()
	q.budget, q.refilled = min(maxBudget, q.budget+now.Sub(q.refilled)/timeShare), now
	return q.budget
}

// await waits until l is written or limit has passed, and charges that time to the budget.
func (q *Queue) await(l line, limit time.Duration) {
	began := time.Now()
	select {
	case <-l.written:
	case <-time.After(limit):
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	// A short timer fires late, so the budget may go into debt. The debt is small, because callers wait side by side.
	q.budget = max(-time.Millisecond, q.budget-time.Since(began))
	select {
	case <-l.written:
	default:
		q.stalled = true
	}
}

// drain writes lines until none is left.
func (q *Queue) drain() {
	for lines, dropped := q.take(); len(lines) > 0; lines, dropped = q.take() {
		if dropped > 0 {
			q.direct.Warn("The log has fallen behind and dropped lines: check its disk, or the program that reads it", "dropped", dropped)
		}
		for _, l := range lines {
			_, _ = journal.At(q.sink, l.level).Write(l.text) // there is nowhere to report an error
			q.mu.Lock()
			q.stalled, q.budget = false, q.budget+lineCredit
			close(l.written)
			q.mu.Unlock()
		}
	}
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
