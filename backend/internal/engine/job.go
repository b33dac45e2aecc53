package engine

import (
	"time"

	"holdfast/backend/internal/pacing"
)

// Work is background work that needs the engine lock. Both functions are called with that lock held.
type Work struct {
	Share func() int                      // returns the percentage of the time that the work may take now, at least 1
	Turn  func(*pacing.Pacer) (more bool) // works until the turn is over, and reports whether work is left
}

// Finish does the work in turns, until none is left or the node stops. The engine lock is not held.
func (s *State) Finish(w Work) { s.finish(w, nil) }

// finish is like Finish. The pacer is nil unless the work became due at an earlier command time.
func (s *State) finish(w Work, pacer *pacing.Pacer) {
	for {
		s.Mu.Lock()
		if s.Stopped {
			s.Mu.Unlock()
			return
		}
		if pacer == nil {
			pacer = pacing.New(s.CommandTime)
		}
		pacer.Begin(s.CommandTime, w.Share())
		more := w.Turn(pacer)
		unearned := pacer.End()
		s.Mu.Unlock()
		if !more || s.Tasks.Canceled() {
			return
		}
		pacer.Rest(unearned)
	}
}

// Job does a kind of Work in its own goroutine whenever there is some. The cron goroutine could not do it: while commands
// are long, each of its other duties waits for one of them.
type Job struct {
	state *State
	work  Work
	due   chan time.Duration // carries the command time at which the work became due
	busy  bool               // between Wake and the turn that leaves no work; the engine lock guards it
}

// NewJob returns a Job that waits for Wake.
func NewJob(s *State, w Work) *Job { return &Job{state: s, work: w, due: make(chan time.Duration, 1)} }

// Wake tells the job that it has work. The engine lock is held.
func (j *Job) Wake() {
	if !j.busy {
		j.busy = true
		j.due <- j.state.CommandTime // cannot block: Run has received the last value before busy became false
	}
}

// Busy reports whether the job has work. The engine lock is held.
func (j *Job) Busy() bool { return j.busy }

// Run runs the job until the node stops.
func (j *Job) Run() {
	work := Work{Share: j.work.Share, Turn: func(p *pacing.Pacer) (more bool) {
		j.busy = j.work.Turn(p)
		return j.busy
	}}
	for {
		select {
		case <-j.state.Tasks.Context().Done():
			return
		case since := <-j.due:
			j.state.finish(work, pacing.New(since))
		}
	}
}
