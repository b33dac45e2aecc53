// Package vitals measures whether a node makes progress. The control port answers probes whatever the
// engine does, so an answer alone does not show that clients are served.
//
// One goroutine looks at the engine lock at regular intervals. If it finds the same command again and
// again, that command holds the engine. If its own timer fires late although the process has used
// little processor time, the system does not run the process: it is throttled, or its machine swaps.
//
// The package decides nothing. The sentinels compare the vitals of all nodes.
package vitals

import (
	"context"
	"sync"
	"syscall"
	"time"

	"holdfast/backend/internal/enginelock"
	"holdfast/backend/netio/pace"
	"holdfast/backend/protocol"
)

// The time between two looks.
const (
	lookEvery     = 50 * time.Millisecond
	lookEveryIdle = time.Second
	lookAgain     = 20 * time.Millisecond // after a late look, to see how long the process may run
)

// Monitor measures the vitals of one node. The zero value is ready to use, and is safe for concurrent use.
type Monitor struct {
	mu    sync.Mutex
	gauge gauge
}

// Source is what a Monitor observes. Its functions must not wait for the engine.
type Source struct {
	Engine *enginelock.Lock
	// Exempt reports whether the engine does work that busy-command-limit does not apply to.
	Exempt func() bool
	// Idle returns nil if the node has work, and otherwise a channel that is closed when it gets some.
	Idle func() <-chan struct{}
}

// Run observes the node until ctx ends.
func (m *Monitor) Run(ctx context.Context, s Source) {
	timer := time.NewTimer(lookEvery)
	defer timer.Stop()
	var l look
	for last, used := time.Now(), cpuTime(); ; {
		idle := s.Idle()
		wait := pause(l, idle != nil)
		timer.Reset(wait)
		select {
		case <-ctx.Done():
			return
		case <-idle:
		case <-timer.C:
		}
		l = look{gap: time.Since(last), cpu: cpuTime() - used}
		l.late = l.gap - wait
		last, used = last.Add(l.gap), used+l.cpu
		if l.work, l.same = s.Engine.Look(); s.Exempt() {
			l.work = enginelock.Upkeep
		}
		m.mu.Lock()
		m.gauge.add(l)
		m.mu.Unlock()
	}
}

// pause returns the time until the look after l.
func pause(l look, idle bool) time.Duration {
	switch {
	case l.starved():
		return lookAgain
	case idle && l.work == enginelock.None:
		return pace.Until(lookEveryIdle)
	}
	return pace.Until(lookEvery)
}

func cpuTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // fails only for invalid arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// Read returns the current vitals. limit is busy-command-limit.
func (m *Monitor) Read(limit time.Duration) protocol.Vitals {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.gauge.vitals(limit)
}
