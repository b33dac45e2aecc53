package engine

import "holdfast/proxy/internal/link"

// resend collects the requests that a connection's node has refused, to send them again on the next connection.
//
// A plain Redis refuses individual requests, with errors such as READONLY or LOADING, and may still
// execute later requests on the same connection. So after a refusal the proxy sends nothing more on
// that connection, and handles each request in flight according to its own reply:
//
//  1. A refused request was not executed, and is resent.
//  2. If a client has a request that is to be resent, the replies to its later requests must not
//     overtake the reply to that request. So a later read is resent too, and the reply to a later write
//     waits.
//  3. All other clients get their replies.
//
// What a node sends besides replies cannot be put back in order. So subscriptions (endsWithSubscribe) and
// messages (pubsub_publish.go) do not take effect behind a request that the node may refuse.
type resend struct {
	why      string // for error messages
	requests fifo

	// A Holdfast node may withhold the reply to a read and execute later writes. These fields hold the writes that were
	// in flight then, and fifo.popped at that time.
	later laterWrites
	from  uint
}

// newResend begins to collect from q. executesLater is true if the node may have executed writes behind a refused read.
func newResend(why string, q *fifo, executesLater bool) *resend {
	r := &resend{why: why}
	if executesLater {
		r.later, r.from = laterWritesIn(q, ifSent), q.popped()
	}
	return r
}

// has reports whether c has a request to resend, which its later replies must not overtake. r may be nil.
func (r *resend) has(c *client) bool {
	return r != nil && c != nil && r.requests.find(func(e *entry) bool { return e.client == c }) >= 0
}

// refuse consumes a reply to a refused request, and reports whether it was the last. Only the reply to
// EXEC shows that nothing of a transaction was executed.
func (e *entry) refuse() (last bool) {
	if e.extra == nil || !e.extra.lastOnly {
		return true
	}
	if e.repliesLeft--; e.repliesLeft <= 0 {
		e.repliesLeft, last = e.extra.replies, true
	}
	e.extra.refused = !last
	return last
}

// outcome tells what happens to the refused request at the head of q.
func (r *resend) outcome(q *fifo) link.Outcome {
	switch e := q.peek(); {
	case e.extra != nil && e.extra.exec.Watched: // the next connection would run the transaction without its WATCH
		return link.WatchBroken
	case r.later.follow(e, int(q.popped()-r.from)+1):
		return link.Overwritten
	}
	return link.Resend
}

// replaceHead removes the head of q, and queues e in its place.
func (r *resend) replaceHead(q *fifo, e entry, frame []byte) {
	r.requests.push(e, frame)
	q.pop()
}

// take returns the collected requests. r may be nil.
func (r *resend) take() fifo {
	if r == nil {
		return fifo{}
	}
	return r.requests.takeAll()
}

// keepOnly removes the requests of all clients but c, and returns them. r may be nil.
func (r *resend) keepOnly(c *client) (others fifo) {
	if r != nil {
		r.later = nil
		r.requests.removeUnsent(func(e *entry, frame []byte) bool {
			if e.client != c {
				others.push(*e, frame)
			}
			return e.client != c
		})
	}
	return others
}
