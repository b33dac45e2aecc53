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
//  3. If the connection broke while the master kept serving (an output limit, CLIENT KILL, the
//     network), messages may be missing. The subscribers are closed, which is how Redis tells them.
//     They are also closed if the master refused a request and then serves again, for example because
//     its lease (its time-limited permission to serve) had expired.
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

func (u *upstream) termOf(uc *upstreamConn) masterTerm {
	term := masterTerm{addr: uc.addr, runID: cmp.Or(uc.hello.RunID, uc.process)}
	if t := u.shard.topology; t != nil {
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

// hasSubscribers reports whether the upstream delivers published messages.
func (u *upstream) hasSubscribers() bool { return u.subscriptions.count() > 0 || u.broadcast.any() }

// drainMessages keeps a subscriber's connection to a replaced master open until all messages from that
// master have been read. It sends a PING, whose reply marks the end. No request may be in flight. It
// reports whether the connection has to stay open for now.
func (uc *upstreamConn) drainMessages() bool {
	u, m := uc.upstream, &uc.messages
	if u.graceTimer == nil && u.hasSubscribers() && !u.subscriptionsLost {
		m.draining = true
		uc.nc.Write(pingRequest)
		uc.leaveWhenQuiet()
	}
	return m.draining
}

// leaveWhenQuiet closes a subscriber's connection to a replaced master once nothing has arrived on it
// for a whole grace period.
func (uc *upstreamConn) leaveWhenQuiet() {
	u := uc.upstream
	if uc.messages.quiet {
		u.disconnect(masterChanged, false)
		return
	}
	uc.messages.quiet = true
	u.graceTimer = u.loop.io.After(u.shard.grace(), uc.leaveWhenQuiet)
}

// loseSubscriptions records that the subscriptions on the lost connection uc have to be restored.
// refused is true if the connection is dropped because the node refused to serve a request.
func (u *upstream) loseSubscriptions(uc *upstreamConn, refused bool) {
	if u.subscriptionsLost && !uc.messages.restored || u.subscriptions == nil && u.broadcast == nil {
		return
	}
	switch {
	case u.subscriptionsLost && (refused || u.brokeDuring.refusing): // leave u.brokeDuring as it is: it identifies the master on which the subscriptions were first lost
	case uc.open:
		u.brokeDuring = u.termOf(uc)
		u.brokeDuring.refusing = refused && uc.native
	default:
		u.brokeDuring = masterTerm{}
	}
	u.subscriptionsLost = true
	if s := u.subscriptions; s != nil && s.tracking != nil {
		u.flushTimer.Stop()
		u.flushTimer = u.loop.io.After(u.loop.engine.cfg.HoldTimeout, u.flushCache)
	}
}

// flushCache tells a tracking client to forget all keys, because invalidations may be missing.
func (u *upstream) flushCache() {
	s := u.subscriptions
	if s == nil {
		return
	}
	s.flushOwed = s.tracking != nil && s.redirect == nil && u.set.key.proto == 2
	if s.tracking != nil && !s.flushOwed {
		u.deliverInvalidation(invalidateAll)
	}
}

// flushOnce calls flushCache once for a connection on which tracking has been restored.
func (u *upstream) flushOnce() {
	u.flushTimer.Stop()
	if uc := u.conn; uc != nil && !uc.messages.flushed {
		uc.messages.flushed = true
		u.flushCache()
	}
}

// closeAfterGap is called when a new connection has opened. If the master kept serving after the
// previous connection broke, the subscribers may have missed messages, so it closes them.
func (u *upstream) closeAfterGap(reason string) {
	handedOver := u.cutByMaster && u.shard.planned // a planned switchover: the master was still alive when the connection broke
	u.cutByMaster = false
	if u.subscriptionsLost && !u.promisesNoGap() && (handedOver || u.brokeDuring == u.termOf(u.conn)) {
		u.brokeDuring = masterTerm{}
		u.closeSubscribers(reason)
	}
}

// subscribers returns the clients with confirmed subscriptions.
func (u *upstream) subscribers() map[*client]struct{} {
	clients := make(map[*client]struct{})
	if u.owner != nil && u.subscriptions.count() > 0 {
		clients[u.owner] = struct{}{}
	}
	if u.broadcast != nil {
		for t := range u.broadcast.all {
			maps.Copy(clients, u.broadcast.of(t).clients)
		}
	}
	return clients
}

// closeSubscribers closes the clients with confirmed subscriptions, because they may have missed
// messages. It does not wait for their pending replies, so that they receive no further message after
// the missing ones.
func (u *upstream) closeSubscribers(reason string) { u.closeClients(u.subscribers(), reason) }

func (u *upstream) closeClients(clients map[*client]struct{}, reason string) {
	for c := range clients {
		u.loop.fence.release(c)
		c.leaving = true
		c.conn.CloseAfterWrite()
	}
	if len(clients) > 0 {
		u.loop.engine.log.Warn("closing subscribers that may have missed messages while the proxy was disconnected from the master; they must reconnect and subscribe again", "clients", len(clients), "reason", reason)
	}
}

// restoreSubscriptions queues the requests that restore the lost subscriptions, ahead of all waiting
// requests. It does so once per new connection.
func (u *upstream) restoreSubscriptions() {
	if !u.subscriptionsLost || u.conn.messages.restored {
		return
	}
	u.conn.messages.restored = true
	resumes, held := u.mayResume(), u.queue
	u.queue = queue{}
	if !resumes && u.hasSubscribers() && u.conn.native && (u.brokeDuring.refusing || u.owner != nil && u.owner.reads.lastWrite != 0) {
		u.queueServingProbe()
	}
	if u.subscriptions != nil {
		u.subscriptions.restore(u, resumes)
	} else if u.broadcast != nil {
		if resumes {
			u.broadcast.resume()
		}
		u.broadcast.hub.restore(u.broadcast)
	}
	held.each(func(e *entry, frame []byte, _ bool) { u.queue.push(*e, frame) })
}

// queueServingProbe queues a request (HOLDFAST LINKPOS) that tests whether the master is serving yet.
// Subscriptions must not be restored before then. Otherwise a refused write would break the
// subscriber's connection again, when the proxy is no longer delaying publishers for that subscriber.
// If the same master that refused a request earlier now answers, messages may have been missed, so the
// subscribers are closed.
func (u *upstream) queueServingProbe() {
	uc := u.conn
	probe := protocol.LinkPos{ID: newLinkID(), RunID: uc.hello.RunID}
	u.queue.push(ownEntry(1, func([]byte) {
		if u.conn == uc {
			u.brokeDuring.refusing = false
			u.closeAfterGap("the master refused a request and then served again")
		}
	}, nil), resp.AppendCommand(nil, probe.Args()...))
}

// queueRestore queues one request that restores subscriptions or other state on a new connection.
// onRefusal runs if the node answers with an error.
func (u *upstream) queueRestore(request []byte, replies int, onRefusal func()) {
	u.queue.push(ownEntry(replies, func(frame []byte) {
		if frame[0] == '-' {
			onRefusal()
		}
	}, nil), request)
}

// endRestore queues the last of the requests that restore a connection's subscriptions. Its reply
// shows that the node has executed the earlier ones.
func (u *upstream) endRestore(request []byte) {
	u.queue.push(ownEntry(1, func([]byte) {
		u.subscriptionsLost = false
		u.flushOnce()
		if r := u.shard.resubscription; r != nil {
			r.progress.Add(1)
		}
		u.endAwaited()
	}, nil).as(pingCommand), request)
}

// restore queues the requests that recreate the state of a client's dedicated connection. The
// subscriptions come after the other commands, which RESP2 does not allow once the connection is
// subscribed.
func (s *subscriptions) restore(u *upstream, resumes bool) {
	closeOwner := func() {
		if u.owner != nil {
			u.owner.closeWhenAnswered()
		}
	}
	for _, request := range s.trackingRequests() {
		u.queueRestore(request, 1, closeOwner)
	}
	if s.noTouch {
		u.queueRestore(noTouchRequest, 1, closeOwner)
	}
	if s.monitoring {
		u.queueRestore(resp.AppendCommand(nil, "MONITOR"), 1, closeOwner)
	}
	if resumes {
		u.queueResume(s)
	} else {
		for request, replies := range s.subscribeRequests {
			u.queueRestore(request, replies, closeOwner)
		}
	}
	if request := s.cachingRequest(); request != nil { // end with the pending CLIENT CACHING instead of PING, so that it applies to the client's next command
		u.endRestore(request)
	} else {
		u.endRestore(pingRequest)
	}
}
