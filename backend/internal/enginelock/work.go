package enginelock

import "sync/atomic"

// Work is what the holder of the lock is doing.
type Work uint32

// The kinds of work. Command is the zero value, so the request path never has to store it.
const (
	Command Work = iota // a client's command
	Stream              // applying a batch of commands replicated from the master
	Upkeep              // anything else, such as saving and loading
	None                // the lock is free
)

// Look sets these bits in Lock.work, so that the next Look can tell what has happened in between.
const (
	seenWork = 1 << 31 // Begin and Unlock clear it
	seenTurn = 1 << 30 // only Unlock clears it
)

// Begin records that the goroutine holding the lock starts a new piece of work, such as the next
// command. It costs only an atomic load, unless the kind of work changes or Look has been called since
// the last Begin.
func (l *Lock) Begin(w Work) {
	if old := l.work.Load(); old&^seenTurn != uint32(w) {
		l.work.Store(uint32(w) | old&seenTurn)
		l.ClearOverdue()
	}
}

// endTurn records that the lock is about to be released.
func (l *Lock) endTurn() {
	if l.work.Load() != uint32(Command) {
		l.work.Store(uint32(Command))
		l.ClearOverdue()
	}
}

// Look returns what the lock is held for, whether the previous Look saw the same piece of work, and
// whether the lock has been held ever since, as it is during a pipeline. It never waits. Only one
// goroutine may call it.
func (l *Lock) Look() (w Work, sameWork, sameTurn bool) {
	if l.mu.TryLock() {
		l.endTurn()
		l.mu.Unlock()
		return None, false, false
	}
	old := l.work.Or(seenWork | seenTurn)
	return Work(old &^ (seenWork | seenTurn)), old&seenWork != 0, old&seenTurn != 0
}

// MarkOverdue marks the piece of work that the last Look saw as having run for too long. The mark ends with that
// work. Only the goroutine that calls Look may call it.
func (l *Lock) MarkOverdue() {
	l.overdue.Store(true)
	if l.work.Load()&seenWork == 0 { // the work has ended meanwhile
		l.ClearOverdue()
	}
}

// ClearOverdue removes the mark of MarkOverdue.
func (l *Lock) ClearOverdue() { l.overdue.Store(false) }

// IsOverdue reports whether the current piece of work is marked as overdue. The caller holds the lock.
func (l *Lock) IsOverdue() bool { return l.overdue.Load() && l.work.Load()&seenWork != 0 }

// OverdueFlag returns a flag that is set whenever IsOverdue is true, for loops to poll.
func (l *Lock) OverdueFlag() *atomic.Bool { return &l.overdue }
