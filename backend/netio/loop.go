package netio

import (
	"sync"
	"time"

	"github.com/panjf2000/gnet/v2"

	"holdfast/backend/dense"
	"holdfast/backend/netio/bufpool"
)

// Loop is one event loop: the owner of its connections, buffers and timers.
type Loop struct {
	// Local holds the component's per-loop state. netio does not use it.
	Local any
	// OnTurnBegin runs at the beginning of every turn of the loop, once epoll_wait
	// has reported something.
	OnTurnBegin func(now time.Time)
	// OnHandled runs at the end of every event handler, before output is flushed, and again after each
	// flush. Components use it to process work that their handlers have accumulated.
	OnHandled func()
	// OnTurnEnd runs at the end of every loop iteration, after all events of one epoll_wait have been
	// handled. Sending from here combines the requests of many clients into one write.
	OnTurnEnd func()

	// OnFlush runs once before each batch of connections is flushed.
	OnFlush func()

	poller           *poller
	turn             uint64  // counts the iterations
	depth            int     // nesting of handlers; the outermost one flushes when it ends
	toFlush          []*Conn // connections to flush when the current handler ends
	toFlushAtTurnEnd []*Conn // connections to flush at the end of the turn
	postponed        []*Conn // see Conn.Postpone
	free             [][]byte
	timers           timerHeap

	mu    sync.Mutex
	inbox []func() // functions queued by Post; guarded by mu
	spare []func()
}

// Bounds of the loop's pool of output buffers.
const (
	bufferSize = 4 << 10
	keepBuffer = 64 << 10 // largest buffer that the loop keeps; larger buffers are returned to bufpool
	freeList   = 256
)

func newLoop(g gnet.EventLoop, scheduler *Scheduler) *Loop {
	l := new(Loop)
	l.poller = replacePoller(g, scheduler, l.beginTurn, l.endTurn)
	return l
}

// Post runs fn on the loop, after everything that was posted before. It may be called from any goroutine and
// does not block. The loop is woken only if its mailbox was empty. After the server has stopped, fn is not
// run.
//
// If an event handler of the loop posts fn, it runs in the same iteration. If a posted function or a timer does,
// the loop first flushes its output and polls its sockets.
func (l *Loop) Post(fn func()) {
	l.mu.Lock()
	first := len(l.inbox) == 0
	l.inbox = append(l.inbox, fn)
	l.mu.Unlock()
	if first {
		l.poller.queue(l.drain)
	}
}

func (l *Loop) drain(any) error {
	l.enter()
	defer l.leave()
	l.mu.Lock()
	work := l.inbox
	l.inbox, l.spare = l.spare[:0], nil
	l.mu.Unlock()
	for i, fn := range work {
		fn()
		work[i] = nil
	}
	l.mu.Lock()
	l.spare = dense.Reuse(work[:0])
	l.mu.Unlock()
	return nil
}

// enter marks the start of an event handler. It must be paired with a call of Loop.leave, which
// flushes the output.
func (l *Loop) enter() { l.depth++ }

// leave marks the end of an event handler. When the outermost of nested handlers ends, leave flushes
// the pending output. A flush may close connections, whose sessions may then write more, so leave
// repeats until nothing is left to flush.
func (l *Loop) leave() {
	for l.depth == 1 {
		if l.OnHandled != nil {
			l.OnHandled()
		}
		if len(l.toFlush) == 0 {
			break
		}
		l.flushDirty()
	}
	l.depth--
}

func (l *Loop) flushDirty() {
	l.aboutToWrite()
	for i := 0; i < len(l.toFlush); i++ {
		if c := l.toFlush[i]; c.willFlush {
			c.willFlush = false
			c.flush()
		}
	}
	l.toFlush = dense.Reuse(l.toFlush)
}

func (l *Loop) beginTurn(now time.Time) {
	l.turn++
	if l.OnTurnBegin != nil {
		l.OnTurnBegin(now)
	}
}

// endTurn runs at the end of each loop iteration. It calls OnTurnEnd and flushes the connections whose
// output was deferred with SetBufLater.
func (l *Loop) endTurn() {
	l.enter()
	if l.OnTurnEnd != nil {
		l.OnTurnEnd()
	}
	l.flushDeferred()
	l.leave()
	for len(l.toFlushAtTurnEnd) > 0 { // the last flush has passed output to a Bundle
		l.enter()
		l.flushDeferred()
		l.leave()
	}
}

func (l *Loop) flushDeferred() {
	if len(l.toFlushAtTurnEnd) > 0 {
		l.aboutToWrite()
	}
	for i := 0; i < len(l.toFlushAtTurnEnd); i++ {
		c := l.toFlushAtTurnEnd[i]
		c.willFlushAtTurnEnd = false
		c.flush()
	}
	l.toFlushAtTurnEnd = dense.Reuse(l.toFlushAtTurnEnd)
}

func (l *Loop) aboutToWrite() {
	if l.OnFlush != nil {
		l.OnFlush()
	}
}

// takeBuffer returns an empty output buffer sized for last, the length of the connection's previous output;
// returnBuffer recycles it. Growing a small buffer for every large reply would cost more than the reply
// itself.
func (l *Loop) takeBuffer(last int) []byte {
	if last > keepBuffer {
		if b := bufpool.Reuse(last); b != nil {
			return b
		}
	}
	if n := len(l.free); n > 0 {
		b := l.free[n-1]
		l.free[n-1] = nil
		l.free = l.free[:n-1]
		return b
	}
	return make([]byte, 0, bufferSize)
}

// maxFree returns how many buffers the loop keeps for its connections.
func (l *Loop) maxFree() int { return min(l.poller.count, freeList) }

// trimFree drops the buffers that were kept for connections which have left.
func (l *Loop) trimFree() {
	keep := min(len(l.free), l.maxFree())
	clear(l.free[keep:])
	l.free = l.free[:keep]
}

func (l *Loop) returnBuffer(b []byte) {
	switch size := cap(b); {
	case size > 0 && size <= keepBuffer && len(l.free) < l.maxFree():
		l.free = append(l.free, b[:0])
	case size > keepBuffer:
		bufpool.Put(b)
	}
}
