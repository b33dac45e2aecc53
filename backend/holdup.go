package backend

import "time"

// holdup measures how long the node has kept a client's next request waiting for reasons of its own: a read lease, or a
// pause that no client has asked for. That time counts toward the timeout of a blocking command, which would otherwise
// miss its deadline after a failover. As in Redis, a CLIENT PAUSE does not count.
type holdup struct{ since time.Time } // zero unless the request has been held up

// note records that the request has to wait, perhaps not for the first time.
func (h *holdup) note() {
	if h.since.IsZero() {
		h.since = time.Now()
	}
}

// end records that the request has run.
func (h *holdup) end() {
	if !h.since.IsZero() { // a write would cost every request a GC barrier
		h.since = time.Time{}
	}
}

// remaining returns what is left of the request's timeout.
func (h *holdup) remaining(timeout time.Duration) time.Duration {
	if h.since.IsZero() {
		return timeout
	}
	return max(timeout-time.Since(h.since), 0)
}
