package peers

import (
	"context"
	"sync"
	"time"
)

// shareWait is how long callers wait for a running call to end before theirs begins beside it.
const shareWait = 50 * time.Millisecond

// Shared lets concurrent callers with the same request share one reply. A caller joins only a call that has not begun,
// so the reply reflects everything that happened before its request. The zero value is ready for use.
type Shared struct {
	mu     sync.Mutex
	latest map[string]*call // by request
}

type call struct {
	begun bool
	ended context.Context
	reply []byte
}

// Do returns the result of run, or that of another caller's. It must not be changed.
func (s *Shared) Do(request string, run func() []byte) []byte {
	s.mu.Lock()
	before := s.latest[request]
	if before != nil && !before.begun {
		s.mu.Unlock()
		<-before.ended.Done()
		return before.reply
	}
	if s.latest == nil {
		s.latest = map[string]*call{}
	}
	ended, end := context.WithCancel(context.Background())
	defer end()
	c := &call{ended: ended}
	s.latest[request] = c
	if before != nil {
		s.mu.Unlock()
		sleep(before.ended, shareWait)
		s.mu.Lock()
	}
	c.begun = true
	s.mu.Unlock()

	c.reply = run()

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.latest[request] == c {
		delete(s.latest, request)
	}
	return c.reply
}
