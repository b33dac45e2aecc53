package peers

import (
	"sync"
	"sync/atomic"
	"time"
)

// shareWait is how long a call waits for more callers if another one is running.
const shareWait = 50 * time.Millisecond

// Shared lets concurrent callers with the same request share one reply. A caller joins only a call that has not begun,
// so the reply reflects everything that happened before its request. The zero value is ready for use.
type Shared struct {
	waiting sync.Map // the *call that has not begun, by request
	running atomic.Int32
}

type call struct {
	ended chan struct{}
	reply []byte
}

// Do returns the result of run, or that of another caller's. It must not be changed.
func (s *Shared) Do(request string, run func() []byte) []byte {
	entry, joined := s.waiting.LoadOrStore(request, &call{ended: make(chan struct{})})
	c := entry.(*call)
	if !joined {
		if s.running.Add(1) > 1 {
			time.Sleep(shareWait)
		}
		s.waiting.Delete(request)
		c.reply = run()
		s.running.Add(-1)
		close(c.ended)
	}
	<-c.ended
	return c.reply
}
