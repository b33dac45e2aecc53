package engine

import (
	"cmp"
	"errors"
	"maps"
	"syscall"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// The proxy restores subscriptions on a new connection only if the old connection ended because the
// master changed or restarted. The rules, of which pubsub_resume.go replaces the third in a Holdfast group:
//
//  1. The proxy reads all messages that a replaced master has sent before it disconnects from that
//     master.
//  2. The next connection restores the subscriptions ahead of all other requests.
//  3. If the connection broke while the master kept serving (an output limit, CLIENT KILL, the network), messages may
//     be missing. The subscribers are closed, which is how Redis tells them. They are also closed if the master refused
//     a request and then serves again, for example because its lease had expired.
//  4. They are also closed if the master refuses the login or a subscription.
//  5. A client with CLIENT TRACKING is told to flush its cache once tracking is restored, and also
//     after hold-timeout without a connection.

// messageStream is the state that a connection needs for moving its subscriptions from one master to
// the next.
type messageStream struct {
	restored bool // the requests that restore the subscriptions have been queued
	flushed  bool // a tracking client has been told to flush its cache
	draining bool // a final PING was sent to the replaced master; its reply marks the end of the messages
	quiet    bool // nothing has arrived since the last call of leaveWhenQuiet
}

// masterTerm identifies one process during one period as the master.
type masterTerm struct {
	addr, runID string
	epoch       uint64
	refusing    bool // the master refused a request, so it may be about to be replaced
}

func (nq *nodeQueue) termOf(qc *queueConn) masterTerm {
	term := masterTerm{addr: qc.addr, runID: cmp.Or(qc.hello.RunID, qc.process)}
	if t := nq.shard.topology; t != nil {
		term.epoch = t.Epoch
	}
	return term
}

// noteDialError forgets the master that t identifies if it is a plain Redis server and has refused a
// connection. The proxy has no run ID for a plain Redis, so a closed port is the only sign that the
// server is restarting.
func (t *masterTerm) noteDialError(err error) {
	if t.runID == "" && errors.Is(err, syscall.ECONNREFUSED) {
		*t = masterTerm{}
	}
}

const masterChanged = "the master has changed"

// hasSubscribers reports whether the node queue delivers published messages.
func (nq *nodeQueue) hasSubscribers() bool { return nq.subscriptions.count() > 0 || nq.broadcast.any() }

// drainMessages keeps a subscriber's connection to a replaced master open until all messages from that
// master have been read. It sends a PING, whose reply marks the end. No request may be in flight. It
// reports whether the connection has to stay open for now.
func (qc *queueConn) drainMessages() bool {
	nq, m := qc.nodeQueue, &qc.messages
	if nq.graceTimer == nil && nq.hasSubscribers() && !nq.subscriptionsLost {
		m.draining = true
		qc.nc.Write(pingRequest)
		qc.leaveWhenQuiet()
	}
	return m.draining
}

// leaveWhenQuiet closes a subscriber's connection to a replaced master once nothing has arrived on it
// for a whole grace period.
func (qc *queueConn) leaveWhenQuiet() {
	nq := qc.nodeQueue
	if qc.messages.quiet {
		nq.disconnect(masterChanged, false)
		return
	}
	qc.messages.quiet = true
	nq.graceTimer = nq.loop.io.After(nq.shard.grace(), qc.leaveWhenQuiet)
}

// loseSubscriptions records that the subscriptions on the lost connection qc have to be restored. refused is true if
// the connection is dropped because the node refused to serve a request.
func (nq *nodeQueue) loseSubscriptions(qc *queueConn, refused bool) {
	if nq.subscriptionsLost && !qc.messages.restored || nq.subscriptions == nil && nq.broadcast == nil {
		return
	}
	switch {
	case nq.subscriptionsLost && (refused || nq.brokeDuring.refusing): // leave nq.brokeDuring as it is: it identifies the master on which the subscriptions were first lost
	case qc.open:
		nq.brokeDuring = nq.termOf(qc)
		nq.brokeDuring.refusing = refused && qc.native
	default:
		nq.brokeDuring = masterTerm{}
	}
	nq.subscriptionsLost = true
	if s := nq.subscriptions; s != nil && s.tracking != nil {
		nq.flushTimer.Stop()
		nq.flushTimer = nq.loop.io.After(nq.loop.engine.cfg.HoldTimeout, nq.flushCache)
	}
}

// flushCache tells a tracking client to forget all keys, because invalidations may be missing.
func (nq *nodeQueue) flushCache() {
	s := nq.subscriptions
	if s == nil {
		return
	}
	s.flushOwed = s.tracking != nil && s.redirect == nil && nq.set.key.proto == 2
	if s.tracking != nil && !s.flushOwed {
		nq.deliverInvalidation(invalidateAll)
	}
}

// flushOnce calls flushCache once for a connection on which tracking has been restored.
func (nq *nodeQueue) flushOnce() {
	nq.flushTimer.Stop()
	if qc := nq.conn; qc != nil && !qc.messages.flushed {
		qc.messages.flushed = true
		nq.flushCache()
	}
}

// closeAfterGap is called when a new connection has opened. If the master kept serving after the
// previous connection broke, the subscribers may have missed messages, so it closes them.
func (nq *nodeQueue) closeAfterGap(reason string) {
	handedOver := nq.cutByMaster && nq.shard.planned // a planned switchover: the master was still alive when the connection broke
	nq.cutByMaster = false
	if nq.subscriptionsLost && !nq.promisesNoGap() && (handedOver || nq.brokeDuring == nq.termOf(nq.conn)) {
		nq.brokeDuring = masterTerm{}
		nq.closeSubscribers(reason)
	}
}

// subscribers returns the clients with confirmed subscriptions.
func (nq *nodeQueue) subscribers() map[*client]struct{} {
	clients := make(map[*client]struct{})
	if nq.owner != nil && nq.subscriptions.count() > 0 {
		clients[nq.owner] = struct{}{}
	}
	if nq.broadcast != nil {
		for t := range nq.broadcast.all {
			maps.Copy(clients, nq.broadcast.of(t).clients)
		}
	}
	return clients
}

// closeSubscribers closes the clients with confirmed subscriptions, because they may have missed
// messages. It does not wait for their pending replies, so that they receive no further message after
// the missing ones.
func (nq *nodeQueue) closeSubscribers(reason string) { nq.closeClients(nq.subscribers(), reason) }

func (nq *nodeQueue) closeClients(clients map[*client]struct{}, reason string) {
	for c := range clients {
		nq.loop.fence.release(c)
		c.leaving = true
		c.conn.CloseAfterWrite()
	}
	if len(clients) > 0 {
		nq.loop.engine.log.Warn("closing subscribers that may have missed messages while the proxy was disconnected from the master; they must reconnect and subscribe again", "clients", len(clients), "reason", reason)
	}
}

// restoreSubscriptions queues the requests that restore the lost subscriptions, ahead of all waiting
// requests. It does so once per new connection.
func (nq *nodeQueue) restoreSubscriptions() {
	if !nq.subscriptionsLost || nq.conn.messages.restored {
		return
	}
	nq.conn.messages.restored = true
	resumes, held := nq.mayResume(), nq.fifo
	nq.fifo = fifo{}
	if !resumes && nq.hasSubscribers() && nq.conn.native && (nq.brokeDuring.refusing || nq.owner != nil && nq.owner.reads.lastWrite != 0) {
		nq.queueServingProbe()
	}
	if nq.subscriptions != nil {
		nq.subscriptions.restore(nq, resumes)
	} else if nq.broadcast != nil {
		if resumes {
			nq.broadcast.resume()
		}
		nq.broadcast.hub.restore(nq.broadcast)
	}
	held.each(func(e *entry, frame []byte, _ bool) { nq.fifo.push(*e, frame) })
}

// queueServingProbe queues a request (HOLDFAST LINKPOS) that tests whether the master is serving yet.
// Subscriptions must not be restored before then. Otherwise a refused write would break the
// subscriber's connection again, when the proxy is no longer delaying publishers for that subscriber.
// If the same master that refused a request earlier now answers, messages may have been missed, so the
// subscribers are closed.
func (nq *nodeQueue) queueServingProbe() {
	qc := nq.conn
	probe := protocol.LinkPos{ID: newLinkID(), RunID: qc.hello.RunID}
	nq.fifo.push(ownEntry(1, func([]byte) {
		if nq.conn == qc {
			nq.brokeDuring.refusing = false
			nq.closeAfterGap("the master refused a request and then served again")
		}
	}, nil), resp.AppendCommand(nil, probe.Args()...))
}

// queueRestore queues one request that restores subscriptions or other state on a new connection.
// onRefusal runs if the node answers with an error.
func (nq *nodeQueue) queueRestore(request []byte, replies int, onRefusal func()) {
	nq.fifo.push(ownEntry(replies, func(frame []byte) {
		if frame[0] == '-' {
			onRefusal()
		}
	}, nil), request)
}

// endRestore queues the last of the requests that restore a connection's subscriptions. Its reply
// shows that the node has executed the earlier ones.
func (nq *nodeQueue) endRestore(request []byte) {
	nq.fifo.push(ownEntry(1, func([]byte) {
		nq.subscriptionsLost = false
		nq.flushOnce()
		if r := nq.shard.resubscription; r != nil {
			r.progress.Add(1)
		}
		nq.endAwaited()
	}, nil).as(pingCommand), request)
}

// restore queues the requests that recreate the state of a client's dedicated connection. The
// subscriptions come after the other commands, which RESP2 does not allow once the connection is
// subscribed.
func (s *subscriptions) restore(nq *nodeQueue, resumes bool) {
	closeOwner := func() {
		if nq.owner != nil {
			nq.owner.closeWhenAnswered()
		}
	}
	for _, request := range s.trackingRequests() {
		nq.queueRestore(request, 1, closeOwner)
	}
	if s.noTouch {
		nq.queueRestore(noTouchRequest, 1, closeOwner)
	}
	if s.monitoring {
		nq.queueRestore(resp.AppendCommand(nil, "MONITOR"), 1, closeOwner)
	}
	if resumes {
		nq.queueResume(s)
	} else {
		for request, replies := range s.subscribeRequests {
			nq.queueRestore(request, replies, closeOwner)
		}
	}
	if request := s.cachingRequest(); request != nil { // end with the pending CLIENT CACHING instead of PING, so that it applies to the client's next command
		nq.endRestore(request)
	} else {
		nq.endRestore(pingRequest)
	}
}
