package health

import (
	"sync"

	"holdfast/backend/protocol"
)

// The node detects a request from a proxy that has been executing for a long time.
//
// A request that hangs a node or exhausts its memory must not be resent to the next master. A dead
// process cannot report which request it was, so the node reports it while it is still executing: each
// proxy keeps a connection to the control port (HOLDFAST WATCH), and one goroutine periodically samples
// the executing request. The rules:
//
//  1. The sampling goroutine waits neither for the engine lock nor for an event loop, because the
//     request keeps both busy. For the same reason it does not write to the connection on which the
//     request arrived, where the event loop may be in the middle of a reply.
//  2. A request's duration is measured in samples, not in time. A process that was paused has taken no
//     samples, so the pause makes no request look long.
//  3. Only an executing request counts. A request that is queued, blocked, or waiting for replica
//     acknowledgements does not hold the engine lock.
//  4. A script that yields to other clients counts as executing until it ends.

// RequestWatcher detects a long-running request by sampling. It is not safe for concurrent use.
type RequestWatcher struct {
	request uint64 // number (from RequestLinks) that identifies the request executing at the last sample; 0 if none was
	looks   int    // number of consecutive samples after the first that found this request executing
	link    string
	seq     uint64
}

// longLooks is how many samples after the first must find the same request executing before it counts
// as long-running.
const longLooks = 4

// Look records one sample of what the node is executing: the request's identifying number from links,
// or 0 for none. It reports whether the result of Message has changed.
func (w *RequestWatcher) Look(request uint64, links *RequestLinks) (changed bool) {
	was := w.long()
	if request != w.request {
		*w = RequestWatcher{request: request}
		w.link, w.seq = links.Find(request)
	} else if request != 0 && w.looks < longLooks {
		w.looks++
	}
	return w.long() != was
}

// long reports whether the sampled request is long-running. A request whose proxy connection closed
// before the first sample is ignored.
func (w *RequestWatcher) long() bool { return w.looks >= longLooks && w.link != "" }

// Message returns the report for the proxies: the connection ID and sequence number of the
// long-running request, or the zero value if there is none.
func (w *RequestWatcher) Message() protocol.LongRequest {
	if !w.long() {
		return protocol.LongRequest{}
	}
	return protocol.LongRequest{Link: w.link, Number: w.seq}
}

// RequestLinks numbers the connections from proxies, so that a single uint64, called a token, identifies both
// a connection and a request on it. The node records the token of each proxy request that it executes.
// RequestLinks is safe for concurrent use.
type RequestLinks struct {
	mu   sync.Mutex
	last uint64
	ids  map[uint64]string
}

// seqBits is the number of low bits that hold a request's sequence number in its token, the uint64
// that identifies the request. The remaining bits identify the proxy connection.
const seqBits = 40

// Add registers the proxy connection with the given ID and returns its initial request token. The
// caller increments the token for each request, so that it identifies both the connection and the
// request.
func (l *RequestLinks) Add(id string) (request uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ids == nil {
		l.ids = make(map[uint64]string)
	}
	l.last = (l.last + 1) % (1 << (64 - seqBits))
	l.ids[l.last] = id
	return l.last << seqBits
}

// Remove unregisters a proxy connection. The argument is the number that Add returned for the
// connection, or the number of any later request on it.
func (l *RequestLinks) Remove(request uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.ids, request>>seqBits)
}

// Find decodes the number that identifies a request (see Add). It returns the ID of the request's
// proxy connection ("" if that has closed) and the request's sequence number on the connection.
func (l *RequestLinks) Find(request uint64) (id string, seq uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ids[request>>seqBits], RequestSeq(request)
}

// RequestSeq returns a request's sequence number on its proxy connection, starting at 1. The argument holds
// the sequence number in its low bits, and identifies the connection in its high bits.
func RequestSeq(request uint64) uint64 { return request & (1<<seqBits - 1) }
