package health

import "holdfast/backend/protocol"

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
	request protocol.LongRequest // what was executing at the last sample
	looks   int                  // number of consecutive samples after the first that found this request executing
}

// longLooks is how many samples after the first must find the same request executing before it counts
// as long-running.
const longLooks = 4

// Look records one sample of what the node is executing: a link's ID and the request's number on it,
// which is 0 for no request. It reports whether the result of Message has changed.
func (w *RequestWatcher) Look(link string, number uint64) (changed bool) {
	was := w.long()
	if request := (protocol.LongRequest{Link: link, Number: number}); request != w.request {
		*w = RequestWatcher{request: request}
	} else if number != 0 && w.looks < longLooks {
		w.looks++
	}
	return w.long() != was
}

func (w *RequestWatcher) long() bool { return w.looks >= longLooks }

// Message returns the report for the proxies: the connection ID and sequence number of the
// long-running request, or the zero value if there is none.
func (w *RequestWatcher) Message() protocol.LongRequest {
	if !w.long() {
		return protocol.LongRequest{}
	}
	return w.request
}
