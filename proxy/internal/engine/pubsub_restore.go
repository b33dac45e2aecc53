package engine

import (
	"bytes"
	"cmp"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/link"
	"holdfast/proxy/internal/reload"
	"holdfast/proxy/internal/subscriber"
)

// This file reports to a node queue's subscriber.Restorer the events that move it from one subscriber.State to another,
// and acts on the answers. Package subscriber lists the states and the rules. No other file changes the state.

// master describes the other end of the connection to a Restorer.
func (qc *queueConn) master() subscriber.Master {
	sh := qc.shard
	if !qc.open || sh.topology == nil {
		return subscriber.Master{}
	}
	return subscriber.Master{
		Term:   subscriber.Term{Addr: qc.addr, RunID: cmp.Or(qc.hello.RunID, qc.process), Epoch: sh.topology.Epoch},
		Native: qc.native, Hello: qc.hello, Current: sh.isMaster(qc), Planned: sh.planned, InGroup: sh.isGroup(), Topology: sh.topology,
	}
}

// drainMessages is called when the topology has replaced the master, and no request is in flight. It reports whether
// the connection stays open to read that master's last messages. It sends a PING, whose reply marks their end.
func (nq *nodeQueue) drainMessages() bool {
	if qc := nq.conn; nq.graceTimer == nil && nq.hasSubscribers() && nq.restorer.Drain() {
		qc.nc.Write(pingRequest)
		qc.leaveWhenQuiet()
	}
	return nq.restorer.State() == subscriber.Draining
}

// endsDraining is called with a reply. If that answers the PING of drainMessages, it disconnects and returns true.
func (nq *nodeQueue) endsDraining() bool {
	ends := nq.fifo.inFlight() == 0 && nq.restorer.State() == subscriber.Draining
	if ends {
		nq.disconnect(link.Dropped, masterChanged)
	}
	return ends
}

// leaveWhenQuiet ends the draining once nothing has arrived for a whole grace period.
func (qc *queueConn) leaveWhenQuiet() {
	nq := qc.nodeQueue
	if qc.quiet {
		nq.disconnect(link.Dropped, masterChanged)
		return
	}
	qc.quiet = true
	nq.graceTimer = nq.loop.io.After(nq.shard.grace(), qc.leaveWhenQuiet)
}

// loseSubscriptions records that the subscriptions, if there are any, have been lost with a connection to m. m is zero
// if there was none: a reload has brought only the subscriptions, or a cluster's monitor is about to watch a new shard.
func (nq *nodeQueue) loseSubscriptions(m subscriber.Master, cause link.Cause) {
	if nq.mirror != nil && nq.restorer.State() != subscriber.Lost {
		nq.mirror.tracking.lose(nq.loop, nq.flushCache)
	}
	if nq.mirror != nil || nq.broadcast != nil || nq.restorer.State() != subscriber.Live {
		nq.restorer.Lose(m, cause)
	}
}

// closeAfterGap is called when a connection has opened. It closes the subscribers if they may have missed messages.
func (nq *nodeQueue) closeAfterGap(reason string) {
	if nq.restorer.Opened(nq.conn.master()) {
		nq.closeSubscribers(reason)
	}
}

// restoreSubscriptions queues the requests that restore lost subscriptions, ahead of all waiting requests.
func (nq *nodeQueue) restoreSubscriptions() {
	if nq.restorer.State() != subscriber.Lost {
		return
	}
	plan := nq.restorer.Restore(nq.conn.master(), len(nq.subscribers(false)) > 0)
	if plan.Obstacle != "" {
		nq.closeSubscribers(plan.Obstacle)
	}
	held := nq.fifo.takeAll()
	if wrote := nq.owner != nil && nq.owner.reads.lastWrite != 0; !plan.Resume && (plan.Probe || wrote) && nq.hasSubscribers() && nq.conn.native {
		nq.queueServingProbe()
	}
	if nq.mirror != nil {
		nq.restoreMirror(plan.Resume)
	} else if nq.broadcast != nil {
		nq.restoreBroadcast(plan.Resume)
	}
	nq.fifo.pushAll(&held)
}

// queueServingProbe queues a request (HOLDFAST LINKPOS) that tests whether the master is serving yet.
// Subscriptions must not be restored before then. Otherwise a refused write would break the
// subscriber's connection again, when the proxy is no longer delaying publishers for that subscriber.
func (nq *nodeQueue) queueServingProbe() {
	qc := nq.conn
	probe := protocol.LinkPos{ID: link.NewID(qc.nodeQueue.loop.engine.own.LinkOwner()), RunID: qc.hello.RunID}
	nq.fifo.push(ownEntry(1, func([]byte) {
		if nq.conn == qc && nq.restorer.Serves(qc.master()) {
			nq.closeSubscribers("the master refused a request and then served again")
		}
	}, nil), resp.AppendCommand(nil, probe.Args()...))
}

// restoreMirror queues the requests that recreate the state of a client's dedicated connection. The
// subscriptions come after the settings, which RESP2 does not allow once the connection is subscribed.
func (nq *nodeQueue) restoreMirror(resume bool) {
	m := nq.mirror
	for _, request := range m.settings() {
		nq.queueRestore(request, 1)
	}
	if resume {
		nq.queueResume(m.topics)
	} else {
		for request, replies := range m.topics.Requests {
			nq.queueRestore(request, replies)
		}
	}
	if request := m.tracking.cachingRequest(); request != nil { // end with the pending CLIENT CACHING instead of PING, so that it applies to the client's next command
		nq.endRestore(request)
	} else {
		nq.endRestore(pingRequest)
	}
}

// restoreBroadcast queues the requests that restore a hub's connection. After a replay, it ends the topics that have
// lost their subscribers meanwhile.
func (nq *nodeQueue) restoreBroadcast(resume bool) {
	b := nq.broadcast
	if _, confirmed := nq.restorer.Place(); resume {
		nq.queueResume(confirmed)
		for t := range confirmed.All {
			if !b.Has(t) {
				b.unsubscribe(t)
			}
		}
	}
	b.hub.restore(b)
}

// queueResume has the master replay the messages of the topics. Any error closes all subscribers: without one of the
// subscriptions, the node would count the messages differently.
func (nq *nodeQueue) queueResume(topics subscriber.Topics) {
	cursor, _ := nq.restorer.Place()
	failed := false
	check := func(reply []byte) {
		if reply[0] == '-' && !failed {
			failed = true
			nq.restorer.Mark(protocol.Cursor{})
			nq.closeSubscribers(string(bytes.TrimSpace(reply[1:])))
		}
	}
	nq.fifo.push(ownEntry(1, func(reply []byte) {
		if check(reply); string(reply) == "+"+protocol.EventsMissing+"\r\n" {
			nq.closeClients(nq.subscribers(true), "an earlier master may have raised keyspace events that they have not received")
		}
		nq.flushOnce() // a replayed message must not precede the invalidation of its cause
	}, nil), resp.AppendCommand(nil, protocol.ResumeArgs(nq.shard.topology.Epoch, cursor)...))
	for request, replies := range topics.Requests {
		nq.fifo.push(ownEntry(replies, check, nil), request)
	}
	nq.fifo.push(ownEntry(1, check, nil), replayRequest)
}

// queueRestore queues one request that restores subscriptions or other state on a new connection.
// The client is closed if the node answers with an error.
func (nq *nodeQueue) queueRestore(request []byte, replies int) {
	nq.fifo.push(ownEntry(replies, func(frame []byte) {
		if frame[0] == '-' && nq.owner != nil {
			nq.owner.closeWhenAnswered()
		}
	}, nil), request)
}

// endRestore queues the last of the requests that restore a connection's subscriptions. Its reply
// shows that the node has executed the earlier ones.
func (nq *nodeQueue) endRestore(request []byte) {
	nq.fifo.push(ownEntry(1, func([]byte) {
		nq.restorer.Restored()
		nq.flushOnce()
		if r := nq.shard.resubscription; r != nil {
			r.progress.Add(1)
		}
		nq.awaited.end()
	}, nil).as(pingCommand), request)
}

// countMessage moves the connection's cursor past a message.
func (nq *nodeQueue) countMessage(frame []byte) {
	_, rest := cutLine(frame)
	word, rest := cutBulk(rest)
	if string(word) == "pmessage" {
		_, rest = cutBulk(rest)
	}
	channel, _ := cutBulk(rest)
	nq.restorer.Count(channel)
}

// offersCursors reports whether the connection can have cursors.
func (qc *queueConn) offersCursors() bool {
	return qc.shard.isGroup() && qc.nodeQueue.leadsToMaster() && qc.hello.Managed && qc.hello.Can(protocol.CapCursors)
}

var (
	cursorsRequest = resp.AppendCommand(nil, protocol.CursorsArgs()...)
	replayRequest  = resp.AppendCommand(nil, protocol.ReplayArgs()...)
)

// askForCursors completes a connection that comes from an earlier release or another back end. A connection that is
// blocked, or has a pending CLIENT CACHING, can take no request now, and stays without cursors.
func (nq *nodeQueue) askForCursors(s *reload.NodeQueue) {
	caching := s.Subscriptions != nil && s.Subscriptions.Caching
	if s.Bookmark == nil && s.Blocked == nil && !caching && nq.conn != nil && nq.conn.offersCursors() {
		nq.pushOwn(cursorsRequest, 1, nil, nil)
	}
}
