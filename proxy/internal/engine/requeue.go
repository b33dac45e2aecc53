package engine

import (
	"fmt"

	"holdfast/backend/command"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/route"
)

// outcome is what happens to a request whose connection to a node was lost before the reply arrived. nodeQueue.requeue
// decides it when the connection is lost, and nodeQueue.resolveLost decides again once the next master has reported on
// the requests.
type outcome uint8

const (
	sentAgain     outcome = iota // the request is sent on the next connection, because it was not sent yet or had no effect
	dropped                      // discarded, because nobody is waiting for the reply
	askedAbout                   // the next master will be asked whether the request took effect
	executed                     // the request took effect, and the next master has its reply
	overtaken                    // the request changed nothing, and the next master has its reply because a later write took effect
	replyTooLarge                // the request took effect, but its reply was too large for the master to store
	watchBroken                  // an EXEC that is not executed, because its WATCH was lost with the connection
	unknown                      // the request may or may not have taken effect
	overwritten                  // a read that is not resent, because it could see a later write of its client
	suspected                    // the request had no effect, but is not resent because it is suspected of crashing masters
)

// outcomeReply builds the client's reply for request e, whose connection was lost and whose outcome is
// o. The string "why" is included in the error message as the cause. outcomeReply is not called if the
// original reply was recovered from the master.
func outcomeReply(o outcome, e *entry, why string) []byte {
	text := "UNKNOWN outcome of %s: %s"
	switch o {
	case watchBroken:
		return e.extra.reply
	case replyTooLarge:
		text = "APPLIED reply lost: %s was executed, and its reply was too large to be kept when %s"
	case overwritten:
		text += ", and a later write of this client may have changed its keys"
	case suspected:
		text = "NOTAPPLIED %s has changed nothing and is not sent to another node: %s"
	}
	return resp.AppendError(nil, fmt.Sprintf(text, commandName(e), why))
}

func connectionLost(addr string) string { return "the connection to " + addr + " was lost" }

func lostBeforeReply(addr string) string { return connectionLost(addr) + " before it replied" }

func commandName(e *entry) string {
	if e.cmd == nil {
		return "the command"
	}
	return upper(e.cmd.Full)
}

// countOutcome increments the metric for the outcome of a request whose original reply was lost.
func (s *stats) countOutcome(o outcome) {
	switch o {
	case executed, replyTooLarge:
		s.Resolved++
	case unknown, overwritten:
		s.Unknown++
	case suspected:
		s.NotApplied++
	}
}

// mayHaveChanged reports whether a request may have changed something if it was executed.
func (e *entry) mayHaveChanged() bool {
	return e.kind == kindWrite || e.kind == kindBlocking && e.cmd.Has(command.Write)
}

// maybeExecuted reports whether a queued write was already sent on a lost connection, and so may have
// been applied.
func (e *entry) maybeExecuted() bool { return e.number() > 0 && e.mayHaveChanged() }

// changesDataAlone reports whether a command's only possible effect is to modify data. Other commands
// publish messages or change server state.
func changesDataAlone(c *command.Command) bool {
	return c != nil && (c.Has(command.Write) && c.Name != "migrate" || c == execCommand || isScript(c))
}

// loss holds the facts about a lost connection that determine what happens to its requests.
type loss struct {
	refused     bool        // the node has executed none of the requests that are still queued
	canAsk      bool        // the next master can tell the outcome of the requests
	laterWrites laterWrites // keys written by the sent requests; earlier reads of those keys by the same client are not resent. nil if the node executed nothing
}

// outcomeOf decides what happens to the request e after the loss of its connection. sent is true if e
// was sent on that connection, and place is its position in the queue, starting at 1.
func (x *loss) outcomeOf(e *entry, frame []byte, sent bool, place int) outcome {
	mayBeExecuted := sent && !x.refused
	switch {
	case e.client == nil && (mayBeExecuted || e.kind == kindOwn):
		return dropped
	case !sent && e.number() > 0: // sent on an earlier lost connection; keep it until a master reports its outcome
		return sentAgain
	case e.extra != nil && e.extra.watched && !mayBeExecuted:
		return watchBroken
	case mayBeExecuted && x.canAsk && (e.mayHaveChanged() || e.kind == kindRead && x.laterWrites.follow(e, place)):
		return askedAbout
	case mayBeExecuted && e.mayHaveChanged():
		return unknown
	case mayBeExecuted && e.kind == kindRead && x.laterWrites.cover(e, frame, place):
		return overwritten
	}
	return sentAgain
}

// requeue decides the outcome of each queued request after the node queue has lost the connection qc. refused is true
// if the node is known to have executed none of them.
func (nq *nodeQueue) requeue(qc *queueConn, refused bool) {
	old := nq.fifo
	nq.fifo = fifo{}
	if qc.toResend != nil { // requests that the node refused earlier are the oldest, so they are resent first
		nq.fifo = *qc.toResend
	}
	x := loss{refused: refused, canAsk: qc.numbersRequests && nq.leadsToMaster()}
	if !refused {
		x.laterWrites = laterWritesIn(&old, ifSent)
	}
	place, number := 0, old.answered
	lost := &lostConn{id: qc.id, after: old.answered, unchangedAt: qc.unchangedAt, runID: qc.hello.RunID, addr: qc.addr, longRequest: qc.longRequest}
	lost.confirmsMessages = qc.hello.Can(protocol.CapPipelines)
	old.each(func(e *entry, frame []byte, sent bool) {
		place++
		if sent && e.kind != kindLocalReply {
			number += e.requests()
		}
		o, why := x.outcomeOf(e, frame, sent, place), lostBeforeReply(qc.addr)
		if sent && !refused && (o == askedAbout || o == sentAgain && e.kind != kindLocalReply) {
			if nq.leadsToMaster() {
				lost.askNext = lost.askNext || o == askedAbout
				nq.noteInFlight(qc, e, number, lost)
			} else if nq.killedReplica(qc, e, number, lost) {
				o, why = suspected, lost.longRequestText()
			}
		}
		switch o {
		case dropped:
			e.giveUpOwn()
		case askedAbout, sentAgain:
			nq.requeueRequest(qc, e, frame, sent)
		default:
			nq.loop.stats.countOutcome(o)
			nq.fifo.push(newLocalReply(e, outcomeReply(o, e, why)), nil)
		}
	})
	if nq.node != nil {
		nq.moveToMaster()
	}
}

// requeueRequest queues a request for the next connection. sent is true if the request was sent on the lost connection
// qc, in which case some of its replies may have arrived.
func (nq *nodeQueue) requeueRequest(qc *queueConn, e *entry, frame []byte, sent bool) {
	now := nq.loop.engine.clock.now()
	if sent && e.kind == kindBlocking {
		frame = qc.reissue(nq.loop, e, frame)
	}
	if sent && e.extra != nil && e.extra.replies > 1 {
		e.prepareResend()
	}
	if e.heldSince == 0 {
		e.heldSince = now
	}
	nq.fifo.push(*e, frame)
}

// moveToMaster passes the reads of a replica that failed on to the master, whose data is always
// fresh enough.
func (nq *nodeQueue) moveToMaster() {
	to := nq.pool.master
	nq.fifo.each(func(e *entry, frame []byte, _ bool) {
		e.noteMove(to)
		to.fifo.push(*e, frame)
	})
	nq.fifo = fifo{}
	to.settleSoon()
}

// newLocalReply converts a request's entry into one that delivers the given reply.
func newLocalReply(e *entry, reply []byte) entry {
	x := &extra{reply: reply}
	if e.extra != nil {
		x.onReply, x.changesConnection = e.extra.onReply, e.extra.changesConnection
	}
	return entry{client: e.client, cmd: e.cmd, kind: kindLocalReply, repliesLeft: 1, noReply: e.noReply, extra: x, routed: e.routed, ticket: e.ticket}
}

// localReply returns the reply for the client, after passing it through the onReply hook.
func (e *entry) localReply() []byte { return e.extra.rewrite(e.extra.reply) }

// laterWrites records, for each client, the keys that its queued requests may have written. After a
// connection is lost, a read is not resent if the same client later sent a write to one of its keys.
// The resent read could otherwise see that later write.
type laterWrites map[*client]*writtenKeys

// writtenKeys records the queue position of a client's last write to each key.
type writtenKeys struct {
	keys   map[string]int
	anyKey int // queue position of the client's last write whose keys are unknown; 0 if none
	last   int // queue position of the client's last write
}

// laterWritesIn collects, per client, the keys written by the requests in q. It includes only the
// writes for which the predicate reports that they may have taken effect. Queue positions start at 1.
func laterWritesIn(q *fifo, may func(e *entry, sent bool) bool) laterWrites {
	w := laterWrites{}
	var parser resp.Requests
	place := 0
	q.each(func(e *entry, frame []byte, sent bool) {
		place++
		if !may(e, sent) || e.client == nil || e.kind != kindWrite && e.kind != kindBlocking {
			return
		}
		written := w[e.client]
		if written == nil {
			written = &writtenKeys{keys: make(map[string]int)}
			w[e.client] = written
		}
		written.last = place
		known := eachKey(&parser, e.cmd, frame, func(key []byte) { written.keys[string(key)] = place })
		if !known {
			written.anyKey = place
		}
	})
	return w
}

// ifSent is a predicate for laterWritesIn that assumes every sent write took effect.
func ifSent(_ *entry, sent bool) bool { return sent }

// follow reports whether the request at the given queue position reads data and is followed by any write of
// the same client.
func (w laterWrites) follow(e *entry, place int) bool {
	written := w[e.client]
	return written != nil && written.last > place && !readsNoKeys(e.cmd)
}

// cover reports whether the read at the given queue position is followed by a write of the same client to
// its keys.
func (w laterWrites) cover(e *entry, frame []byte, place int) bool {
	if !w.follow(e, place) {
		return false
	}
	written := w[e.client]
	hit := written.anyKey > place
	var parser resp.Requests
	known := eachKey(&parser, e.cmd, frame, func(key []byte) { hit = hit || written.keys[string(key)] > place })
	if !known { // the read's keys are unknown, so any later write counts
		return true
	}
	return hit
}

// readsNoKeys reports whether a command concerns only its connection. CLIENT CACHING does not count: sent
// again without the write behind it, it would apply to another request.
func readsNoKeys(cmd *command.Command) bool {
	if cmd == nil {
		return false
	}
	k := route.ClassOf(cmd)
	return k == route.Subscribe || k == route.Tracking || k == route.Caching && cmd != cachingCommand || cmd == noTouchCommand || cmd == pingCommand
}

// eachKey calls visit for each key of a request. It returns false if the affected keys cannot be
// determined: the request names no key, is a transaction, or has an unknown command.
func eachKey(r *resp.Requests, cmd *command.Command, frame []byte, visit func(key []byte)) bool {
	if cmd == nil || cmd == execCommand || !cmd.HasKeys() {
		return false
	}
	args, n, err := r.Next(frame)
	if n == 0 || err != nil || !cmd.ArityOK(len(args)) {
		return false
	}
	found := false
	cmd.Keys(args, func(i int, _ command.KeyFlags) {
		found = true
		visit(args[i])
	})
	return found
}
