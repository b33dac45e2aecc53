package engine

import "time"

// Pacer spreads background work over time. Releasing the engine lock between two steps is not enough: the worker takes
// it again before a waiting event loop wakes, and keeps its core from the processes that a request passes through.
// Since replicas free and rehash when their master does, no replica would acknowledge promptly either.
type Pacer struct {
	began  time.Time
	rested time.Duration
	steps  time.Duration // sum of the steps passed to RestAfter
}

// minRest is the shortest sleep that Go's timers deliver in a process that has nothing else to do.
const minRest = time.Millisecond

// NewPacer returns a Pacer for work that begins now.
func NewPacer() Pacer { return Pacer{began: time.Now()} }

// Worked returns the time since the work began, without the rests.
func (p *Pacer) Worked() time.Duration { return time.Since(p.began) - p.rested }

// Rest sleeps if the work is ahead of the given percentage of the time. It aims at a third more, so that the work of a
// cron period ends within that period. The engine lock is not held.
func (p *Pacer) Rest(percent int) { p.rest(p.Worked(), percent) }

// RestAfter replaces Rest for work that times its own steps, so that the time between them, such as a wait for the
// engine lock, does not count as work. It needs only a zero Pacer.
func (p *Pacer) RestAfter(step time.Duration, percent int) {
	p.steps += step
	p.rest(p.steps, percent)
}

func (p *Pacer) rest(worked time.Duration, percent int) {
	if worked*75/time.Duration(percent)-worked-p.rested >= minRest {
		began := time.Now()
		time.Sleep(minRest)
		p.rested += time.Since(began)
	}
}
