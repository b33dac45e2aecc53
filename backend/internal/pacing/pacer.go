// Package pacing divides the engine lock between commands and background work.
//
// A background job works in turns, and has a share: a percentage of the time. The rule is the same for every job:
//
//  1. A turn lasts MinTurn, so that short commands hardly wait.
//  2. A job can take the lock only between commands. It therefore earns its share of all the time for which commands
//     have held the lock since its last turn, except while it rested. The turn is longer by that much, up to MaxTurn.
//  3. The job rests for the part of a turn that it has not earned.
//
// A job thus gets its share beside long scripts, deep pipelines and many clients alike, and delays a command only in
// proportion to the commands before it. Beside commands that take seconds each, MaxTurn lowers the share.
package pacing

import (
	"runtime"
	"time"
)

// The limits of a turn. A step that has begun is finished, so a turn can exceed them by one step.
const (
	MinTurn = 250 * time.Microsecond
	MaxTurn = 500 * time.Millisecond // the sentinels' commands need the lock too
)

// MaxShare is the largest percentage of the time that a job earns from commands.
const MaxShare = 75

const (
	minRest = time.Millisecond       // the shortest sleep that Go's timers deliver in a process that has nothing else to do
	maxRest = 100 * time.Millisecond // lets a job with a small share notice that the node stops
)

// Pacer times the turns of one run of a job. It belongs to the job's goroutine.
type Pacer struct {
	commands time.Duration // the node's command time at the last turn
	rested   time.Duration // since the last turn
	owed     time.Duration // rest that is due; negative after a sleep that took too long

	share  int
	began  time.Time
	earned time.Duration
}

// New returns a Pacer for work that has just become due. commands is the total time for which commands have held the
// engine lock.
func New(commands time.Duration) *Pacer { return &Pacer{commands: commands} }

// Begin begins a turn of a job with a share of 1 to 100. commands is as for New. The engine lock is held.
func (p *Pacer) Begin(commands time.Duration, share int) {
	excluded, percent := max(commands-p.commands-p.rested, 0), time.Duration(min(share, MaxShare))
	p.earned = min(excluded*percent/(100-percent), MaxTurn-MinTurn)
	p.commands, p.rested, p.share, p.began = commands, 0, share, time.Now()
}

// Over reports whether the time of the turn is used up.
func (p *Pacer) Over() bool { return time.Since(p.began) >= MinTurn+p.earned }

// Repeat calls step until it returns false or the turn is over, and returns its last result.
func (p *Pacer) Repeat(step func() (more bool)) (more bool) {
	for {
		if more = step(); !more || p.Over() {
			return more
		}
	}
}

// End ends the turn, and returns the part of it that the job had not earned. The job passes that to Rest. If it has its
// own measure of rest, it calls Rested instead.
func (p *Pacer) End() (unearned time.Duration) { return max(time.Since(p.began)-p.earned, 0) }

// Rest sleeps as long as it takes to keep the job to its share. Releasing the engine lock is not enough: the job takes it
// again before a waiting event loop wakes, and keeps its core from the processes that a request passes through.
func (p *Pacer) Rest(unearned time.Duration) {
	p.owed += unearned * time.Duration(100-p.share) / time.Duration(p.share)
	if p.owed < minRest {
		runtime.Gosched() // lets a waiting command take the lock
		return
	}
	rest, began := min(p.owed, maxRest), time.Now()
	time.Sleep(rest)
	p.Rested(rest)
	p.owed = max(rest-time.Since(began), -minRest)
}

// Rested records that the job has chosen to stay away from the lock for d. If it wakes late, the delay is no rest.
func (p *Pacer) Rested(d time.Duration) { p.rested += d }
