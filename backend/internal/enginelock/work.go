package enginelock

// Work is what the holder of the lock is doing.
type Work uint32

// The kinds of work. Command is the zero value, so the request path never has to store it.
const (
	Command Work = iota // a client's command
	Stream              // applying a batch of commands replicated from the master
	Upkeep              // anything else, such as saving and loading
	None                // the lock is free
)

// seen is a bit in Lock.work. Look sets it, and Begin and Unlock clear it, so Look can tell whether
// the same piece of work still holds the lock.
const seen = 1 << 31

// Begin records that the goroutine holding the lock starts a new piece of work, such as the next
// command. It costs only an atomic load, unless the kind of work changes or Look has been called since
// the last Begin.
func (l *Lock) Begin(w Work) {
	if l.work.Load() != uint32(w) {
		l.work.Store(uint32(w))
	}
}

// Look returns what the lock is held for, and whether the previous Look saw the same piece of work.
// It never waits. Only one goroutine may call it.
func (l *Lock) Look() (w Work, same bool) {
	if l.mu.TryLock() {
		l.Begin(Command)
		l.mu.Unlock()
		return None, false
	}
	old := l.work.Or(seen)
	return Work(old &^ seen), old&seen != 0
}
