package health

import (
	"sync"

	"holdfast/backend/protocol"
)

// RequestFeed broadcasts reports of long-running requests to all subscribed proxies. A single goroutine
// samples the executing request, so the cost of sampling does not grow with the number of proxies. The
// zero value is ready to use, and it is safe for concurrent use.
type RequestFeed struct {
	lifecycle sync.Mutex // serializes starting and stopping the goroutine
	stop      chan struct{}
	running   sync.WaitGroup

	mu          sync.Mutex
	last        protocol.LongRequest
	subscribers map[chan protocol.LongRequest]struct{}
}

// Subscribe returns a channel that delivers the current long-request report and all later ones; a slow
// reader gets only the newest. The first subscription runs the observe function in a goroutine, which
// must call Publish until stop is closed. Cancelling the last subscription stops that goroutine.
func (f *RequestFeed) Subscribe(observe func(stop <-chan struct{})) (messages <-chan protocol.LongRequest, cancel func()) {
	f.lifecycle.Lock()
	defer f.lifecycle.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.subscribers) == 0 {
		f.subscribers = map[chan protocol.LongRequest]struct{}{}
		f.last, f.stop = protocol.LongRequest{}, make(chan struct{})
		f.running.Go(func() { observe(f.stop) })
	}
	ch := make(chan protocol.LongRequest, 1)
	ch <- f.last
	f.subscribers[ch] = struct{}{}
	return ch, func() { f.unsubscribe(ch) }
}

func (f *RequestFeed) unsubscribe(ch chan protocol.LongRequest) {
	f.lifecycle.Lock()
	defer f.lifecycle.Unlock()
	f.mu.Lock()
	delete(f.subscribers, ch)
	unused := len(f.subscribers) == 0
	f.mu.Unlock()
	if unused {
		close(f.stop)
		f.running.Wait()
	}
}

// Publish sends a message to all subscribers without blocking.
func (f *RequestFeed) Publish(message protocol.LongRequest) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.last = message
	for ch := range f.subscribers {
		select {
		case <-ch:
		default:
		}
		ch <- message
	}
}
