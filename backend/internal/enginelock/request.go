package enginelock

import "sync/atomic"

// Link shows other goroutines the latest request on a connection from a proxy.
type Link struct {
	ID     string
	number atomic.Uint64
}

// SetRequest records which request from a proxy holds the lock. Unlock does not clear it.
func (l *Lock) SetRequest(link *Link, number uint64) {
	link.number.Store(number)
	if l.request.Load() != link { // a load is cheaper, and most requests follow one of the same link
		l.request.Store(link)
	}
}

// ClearRequest records that the lock is held for other work than a proxy's request.
func (l *Lock) ClearRequest() { l.request.Store(nil) }

// SetScript records which request from a proxy has a suspended script. Its link may continue with later requests.
func (l *Lock) SetScript(linkID string, number uint64) {
	link := &Link{ID: linkID}
	link.number.Store(number)
	l.script.Store(link)
}

// ClearScript records that the suspended script has ended.
func (l *Lock) ClearScript() { l.script.Store(nil) }

// Executing returns the proxy's request that the node is executing. The number is 0 if there is none. Any goroutine may
// call it, and it never waits.
func (l *Lock) Executing() (linkID string, number uint64) {
	link := l.script.Load()
	if link == nil {
		if l.mu.TryLock() {
			l.mu.Unlock()
		} else {
			link = l.request.Load()
		}
	}
	if link == nil {
		return "", 0
	}
	return link.ID, link.number.Load()
}
