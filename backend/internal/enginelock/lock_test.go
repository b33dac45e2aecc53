package enginelock

import (
	"testing"
	"time"
)

// TestYield checks that Lock waits for the end of a script that pauses half-way, and that
// LockDuringScript does not.
func TestYield(t *testing.T) {
	var l Lock
	l.Init()
	l.LockDuringScript()
	l.Yield()
	l.Unlock()

	if l.TryLock() {
		t.Fatal("TryLock took the lock in the middle of a unit")
	}
	locked := make(chan struct{})
	go func() {
		l.Lock()
		close(locked)
		l.Unlock()
	}()
	l.LockDuringScript()
	if !l.Yielded() {
		t.Error("the lock is not yielded")
	}
	l.Unlock()
	select {
	case <-locked:
		t.Fatal("Lock took the lock in the middle of a unit")
	case <-time.After(20 * time.Millisecond):
	}
	l.LockDuringScript()
	l.Resume()
	l.Unlock()
	<-locked
}

// TestExecuting checks which request Executing returns: that of the holder, that of a paused script, and
// none while the lock is free or held for something else.
func TestExecuting(t *testing.T) {
	var l Lock
	l.Init()
	want := func(when string, request uint64) {
		t.Helper()
		if _, got := l.Executing(); got != request {
			t.Errorf("%s: request %d, want %d", when, got, request)
		}
	}
	want("free", 0)
	l.Lock()
	want("held by no request", 0)
	l.SetRequest(&Link{ID: "a"}, 7)
	want("held by a request", 7)
	l.Unlock()
	want("free again", 0)
	l.SetScript("a", 7)
	want("its script pauses", 7)
	l.ClearScript()
	want("its script has ended", 0)
}
