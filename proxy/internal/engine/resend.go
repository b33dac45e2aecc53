package engine

import (
	"bytes"

	"holdfast/backend/command"
	"holdfast/proxy/internal/link"
	"holdfast/proxy/internal/route"
)

// resend collects the requests that a connection's node has refused, to send them again on the next connection.
//
// A plain Redis refuses individual requests, with errors such as READONLY or LOADING, and may still
// execute later requests on the same connection. So after a refusal the proxy sends nothing more on
// that connection, and handles each request in flight according to its own reply:
//
//  1. A refused request was not executed, and is resent.
//  2. If a client has a request that is to be resent, the replies to its later requests must not
//     overtake the reply to that request. So a later read is resent too, and the reply to a later write
//     waits. If that write was executed, the client's reads and writes before it fail, because they would see or undo it.
//  3. All other clients get their replies.
//
// What a node sends besides replies cannot be put back in order. So subscriptions (endsWithSubscribe) and
// messages (pubsub_publish.go) do not take effect behind a request that the node may refuse.
type resend struct {
	why      string // for error messages
	requests fifo
	ordered  map[*client]bool // the clients with an entry in requests that mustPrecedeWrites
	loading  bool             // the latest refusal was LOADING, so the node may be a master

	// A Holdfast node may withhold the reply to a read and execute later writes. These fields hold the writes that were
	// in flight then, and fifo.popped at that time.
	later laterWrites
	from  uint
}

// newResend begins to collect from q. executesLater is true if the node may have executed writes behind a refused read.
func newResend(why string, q *fifo, executesLater bool) *resend {
	r := &resend{why: why, ordered: map[*client]bool{}}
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

// noteRefusal records the error with which the node has refused a request.
func (r *resend) noteRefusal(reply []byte) { r.loading = bytes.HasPrefix(reply, []byte("-LOADING ")) }

// mayHaveStored reports whether e, which the node has answered with reply, may have changed data. A demoted master also
// runs scripts and transactions, but only those that change nothing.
func (r *resend) mayHaveStored(e *entry, reply []byte) bool {
	if e.cmd != nil && e.cmd.Has(command.Write) || e.extra != nil && e.extra.exec.Stores {
		return reply[0] != '-'
	}
	return r.loading && e.mayHaveChanged() && (route.IsScript(e.cmd) || e.cmd == execCommand || e.cmd == nil && reply[0] != '-')
}

// mustPrecedeWrites reports whether rule 2 fails the request once a later write of its client has run.
func mustPrecedeWrites(e *entry) bool {
	return (e.kind == kindRead || e.mayHaveChanged() || e.cmd == xreadCommand && e.kind == kindBlocking) && !route.ReadsNoKeys(e.cmd)
}

// failOvertaken replaces the collected reads and writes of c with errors.
func (r *resend) failOvertaken(c *client, s *stats) {
	if !r.ordered[c] {
		return
	}
	delete(r.ordered, c)
	old := r.take()
	old.each(func(e *entry, frame []byte, _ bool) {
		if e.client == c && mustPrecedeWrites(e) {
			r.requests.push(newLocalReply(e, s.outcomeReply(link.Overwritten, e, r.why)), nil)
		} else {
			r.requests.push(*e, frame)
		}
	})
}

// replaceHead removes the head of q, and queues e in its place.
func (r *resend) replaceHead(q *fifo, e entry, frame []byte) {
	if mustPrecedeWrites(&e) {
		r.ordered[e.client] = true
	}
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
