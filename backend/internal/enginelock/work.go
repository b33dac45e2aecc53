package enginelock

// Work is what the holder of the lock is doing.
type Work uint32

// The kinds of work. Command is the zero value, so the request path never has to store it.
const (
	Command Work = iota // a client's command
	Stream              // a batch of the master's stream
	Upkeep              // anything else, such as saving and loading
	None                // the lock is free
)

// seen is the bit of Lock.work that Look sets and the end of the work clears.
const seen = 1 << 31

// Begin declares that the holder starts another piece of work. Between two looks it costs a command
// one atomic load.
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
