package health

import (
	"sync"
	"syscall"
	"time"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/enginelock"
	"holdfast/backend/netio/pace"
	"holdfast/backend/protocol"
)

// The vitals show whether a node makes progress. A node answers the sentinels' probes on a
// separate port even while command execution is stuck, so an answer alone does not show that clients
// are served.
//
// One goroutine regularly samples the engine lock, which is held while a command runs. If several
// samples find the same command, that command is blocking all others. If the goroutine's timer fires
// late although the process has used little CPU time, the system is not running the process: it is
// throttled, or its machine is swapping.
//
// Vitals only measures, and marks a command that has exceeded busy-command-limit (see ReadLimit). The
// sentinels compare the measurements of all nodes and decide what else to do.

// Sampling intervals.
const (
	lookEvery     = 50 * time.Millisecond
	lookEveryIdle = time.Second
	lookAgain     = 20 * time.Millisecond // sampling interval after the timer fired late; short, in order to measure how long the system lets the process run
)

// Vitals measures whether a node is making progress, or is held up by a long command or a lack of CPU
// time. The zero value is ready to use, and is safe for concurrent use.
type Vitals struct {
	Waiters Waiters

	mu    sync.Mutex
	gauge gauge
}

// VitalsSource gives Vitals access to the node that it observes. Its functions must not wait for the
// engine lock, which is held while a command runs.
type VitalsSource struct {
	*engine.State
	// Script returns how long the current script has been running, or 0 if there is none.
	Script func() time.Duration
	// Sampled is called after each sample, with the time since the previous one.
	Sampled func(gap time.Duration)
	// Idle returns nil if the node has work, and otherwise a channel that is closed when it gets some.
	Idle func() <-chan struct{}
}

// Run observes the node until it stops.
func (m *Vitals) Run(s VitalsSource) {
	timer := time.NewTimer(lookEvery)
	defer timer.Stop()
	var l look
	for last, used := time.Now(), cpuTime(); ; {
		idle := s.Idle()
		wait := pause(l, idle != nil)
		timer.Reset(wait)
		select {
		case <-s.Tasks.Context().Done():
			return
		case <-idle:
		case <-timer.C:
		}
		l = look{gap: time.Since(last), cpu: cpuTime() - used}
		l.late = l.gap - wait
		last, used = last.Add(l.gap), used+l.cpu
		s.observe(&l)
		l.waiters = m.Waiters.Any()
		m.mu.Lock()
		m.gauge.add(l)
		overdue := m.gauge.overdue(s.Config().BusyCommandLimit)
		m.mu.Unlock()
		if overdue {
			s.Mu.MarkOverdue()
		}
		s.Sampled(l.gap)
	}
}

// observe records in l what the engine is doing.
func (s VitalsSource) observe(l *look) {
	var sameTurn bool
	if l.work, l.same, sameTurn = s.Mu.Look(); s.Loading.Load() { // loading may take any time
		l.work = enginelock.Upkeep
		return
	}
	l.clientTurn = sameTurn && l.work == enginelock.Command
	l.script = s.Script()
}

// pause returns how long Vitals.Run sleeps before it samples the node again. l is the latest sample.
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

// Read returns the current measurements of the node s.
func (m *Vitals) Read(s *engine.State) protocol.Vitals {
	v := m.read(s.Config().BusyCommandLimit)
	v.Restartable = v.Restartable && !isForReports(s)
	return v
}

func (m *Vitals) read(limit time.Duration) protocol.Vitals {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.gauge.vitals(limit)
}

// Delays reports whether clients keep the Waiters from the engine, for however long.
func (m *Vitals) Delays() bool { return m.read(0).Reading }
