// Package enginelock has the lock that guards the data and most of a node's state. A slow script can
// yield the lock half-way, so that the node serves other clients meanwhile.
package enginelock

import (
	"sync"
	"sync/atomic"
)

// Lock is the engine lock. A goroutine that takes it with Lock finds the data between two units. Only
// a slow script yields it in the middle of a unit. Until that script ends, Lock waits, and only
// LockDuringScript gets the lock.
//
// The event loops continue the script. So code that runs on a loop must use LockDuringScript: with
// Lock it would wait for itself.
type Lock struct {
	mu      sync.Mutex
	resumed sync.Cond // signals that yielded has become false; mu guards it, like the two fields below
	waits   int       // goroutines that wait for it in Lock
	yielded bool      // a script pauses half-way and does not hold the lock

	request atomic.Uint64 // see SetRequest
	script  atomic.Uint64 // see SetScript
	work    atomic.Uint32 // a Work, and the bit seen
}

// Init prepares the lock. The owner calls it once, before any other method.
func (l *Lock) Init() { l.resumed.L = &l.mu }

// Lock takes the lock. It waits while a script pauses half-way.
func (l *Lock) Lock() {
	l.mu.Lock()
	for l.yielded {
		l.waits++
		l.resumed.Wait()
		l.waits--
	}
	l.request.Store(0)
	l.Begin(Upkeep)
}

// LockDuringScript takes the lock even then. Yielded says whether a script pauses half-way.
func (l *Lock) LockDuringScript() { l.mu.Lock() }

// TryLock takes the lock if Lock would not wait.
func (l *Lock) TryLock() bool {
	if !l.mu.TryLock() {
		return false
	}
	if l.yielded {
		l.mu.Unlock()
		return false
	}
	l.request.Store(0)
	l.Begin(Upkeep)
	return true
}

// Unlock releases the lock after Lock, TryLock or LockDuringScript.
func (l *Lock) Unlock() {
	l.Begin(Command)
	if l.waits > 0 && !l.yielded {
		l.resumed.Broadcast()
	}
	l.mu.Unlock()
}

// Yield marks the lock as yielded by a script that pauses half-way. The caller holds the lock, and
// releases it next.
func (l *Lock) Yield() { l.yielded = true }

// Resume ends that, because the script continues or was ended. The caller holds the lock.
func (l *Lock) Resume() { l.yielded = false }

// Yielded reports whether a script pauses half-way. The caller holds the lock.
func (l *Lock) Yielded() bool { return l.yielded }

// SetRequest says which request of a proxy link holds the lock (longrequest.Links), 0 for anything
// else. The value stays while the lock is free.
func (l *Lock) SetRequest(request uint64) { l.request.Store(request) }

// SetScript says which request's script pauses half-way, 0 if there is none.
func (l *Lock) SetScript(request uint64) { l.script.Store(request) }

// Executing returns the request of a proxy link that is executing, 0 if there is none. Any goroutine
// may call it, and it never waits.
func (l *Lock) Executing() uint64 {
	if r := l.script.Load(); r != 0 {
		return r
	}
	if l.mu.TryLock() {
		l.mu.Unlock()
		return 0
	}
	return l.request.Load()
}
