// Package enginelock has the lock that guards the data and most of a node's state. A slow script can
// yield the lock midway, so that the node serves other clients meanwhile.
package enginelock

import (
	"sync"
	"sync/atomic"
)

// Lock is the engine lock, the mutex that guards all of a node's data. A goroutine that calls the Lock
// method never sees a partly executed command, transaction or script. Only a slow script releases the
// mutex before it has finished. Until that script ends, the Lock method waits, and only
// LockDuringScript acquires the mutex.
//
// A suspended script is resumed by an event loop. Code that runs on an event loop must therefore use
// LockDuringScript: Lock would deadlock, waiting for a script that the blocked loop has to resume.
type Lock struct {
	mu      sync.Mutex
	resumed sync.Cond // signals that yielded has become false; mu guards it, like the two fields below
	waits   int       // number of goroutines waiting on resumed
	yielded bool      // a script is suspended and has released the lock

	request atomic.Pointer[Link] // the link whose request last took the lock; nil for other work
	script  atomic.Pointer[Link] // the request whose script is suspended; nil if there is none
	work    atomic.Uint32        // what the lock is held for, as a Work value; Look also sets the flag bits seenWork and seenTurn in it
	overdue atomic.Bool          // see MarkOverdue
}

// Init prepares the lock. The owner calls it once, before any other method.
func (l *Lock) Init() { l.resumed.L = &l.mu }

// Lock takes the lock. It waits while a script is suspended.
func (l *Lock) Lock() {
	l.mu.Lock()
	for l.yielded {
		l.waits++
		l.resumed.Wait()
		l.waits--
	}
	l.request.Store(nil)
	l.Begin(Upkeep)
}

// LockDuringScript takes the lock even while a script is suspended. Use Yielded to check for that.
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
	l.request.Store(nil)
	l.Begin(Upkeep)
	return true
}

// Unlock releases the lock after Lock, TryLock or LockDuringScript.
func (l *Lock) Unlock() {
	l.endTurn()
	if l.waits > 0 && !l.yielded {
		l.resumed.Broadcast()
	}
	l.mu.Unlock()
}

// Yield records that a slow script is suspended midway, so that only LockDuringScript can acquire the
// lock until Resume. The caller holds the lock, and releases it next.
func (l *Lock) Yield() { l.yielded = true }

// Resume undoes Yield, because the script continues or was ended. The caller holds the lock.
func (l *Lock) Resume() { l.yielded = false }

// Yielded reports whether a script is suspended. The caller holds the lock.
func (l *Lock) Yielded() bool { return l.yielded }
