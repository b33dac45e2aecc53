package engine

// replyOrder keeps a client's replies in the order of its requests. All of the client's pending requests are in a
// single node queue, which replies in order. A request for another node queue waits until the pending requests have
// been answered. In a cluster, the router lifts that restriction for most requests.
type replyOrder struct {
	current *nodeQueue // the node queue that holds all of the client's unanswered requests; nil if there are none
	pending int        // number of unanswered requests
}

// pendingOutside reports whether the client has unanswered requests in a node queue other than nq. A request for nq
// must then wait, so that replies stay in order.
func (o *replyOrder) pendingOutside(nq *nodeQueue) bool { return o.current != nil && o.current != nq }

// enqueue queues a request of this client in nq and counts it as pending.
func (o *replyOrder) enqueue(nq *nodeQueue, e entry, frame []byte) {
	o.addPending(nq)
	nq.push(e, frame)
}

// addPending counts a request that is being queued in nq.
func (o *replyOrder) addPending(nq *nodeQueue) { o.current, o.pending = nq, o.pending+1 }

// blocked reports whether the client's oldest unanswered request is a blocking command.
func (o *replyOrder) blocked() bool {
	return o.current != nil && o.current.dedicated && o.current.fifo.len() > 0 && o.current.fifo.peek().kind == kindBlocking
}

// hasOnlyBlocked reports whether nothing is pending, except possibly one blocking command on a dedicated
// connection.
func (o *replyOrder) hasOnlyBlocked() bool {
	if o.pending == 0 {
		return true
	}
	nq := o.current
	return o.pending == 1 && nq.dedicated && nq.fifo.len() == 1 && nq.fifo.inFlight() == 1 && nq.fifo.peek().canMove()
}

// isBlocked reports whether the last request queued in nq is a blocking command. nq may be nil. As in Redis, a blocked
// client's further requests stay in its input buffer, so they can be passed to the new process with the client during a
// reload.
func (nq *nodeQueue) isBlocked() bool {
	return nq != nil && nq.dedicated && nq.fifo.len() > 0 && nq.fifo.last().kind == kindBlocking
}
