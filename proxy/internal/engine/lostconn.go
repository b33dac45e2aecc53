package engine

import (
	"crypto/rand"
	"encoding/hex"
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/netio/admission"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// A Holdfast master and the proxy both number the requests on a connection, and the master replicates
// each write's reply together with the write (package backend). So after a connection is lost, the
// next master can report the outcome of the requests that were in flight. The rules:
//
//  1. Unanswered requests keep their order and numbers until the next connection's handshake has asked
//     the node for their outcomes. From then on, the node executes nothing more from the lost
//     connection.
//  2. A request that modified data gets the reply that the node stored.
//  3. A request that modified nothing also gets the stored reply if a later write of its client has
//     overtaken it (pipelines.go). Otherwise it is resent, if its command has no other side effects and
//     it cannot see such a write. An EXEC after WATCH is reported as not executed.
//  4. If the node has no information about a request, the outcome is unknown.
//  5. The node's information must cover the whole time for which the requests were in flight. For a
//     client in a blocking command, the node reports periodically that it is still blocked, so only the
//     time since that report has to be covered.
//  6. The number of requests in flight is limited to the number of replies that the node stores.

// lostConn is a connection that was lost with requests in flight.
type lostConn struct {
	askNext     bool // the next connection's handshake must query the outcome of some requests
	id          string
	after       uint64            // number of requests that had been answered when the connection was lost
	unchangedAt protocol.Position // a replication position at which no unanswered request had taken effect
	runID       string            // run ID of the node process that reported the position in unchangedAt
	addr        string
	longRequest uint64 // sequence number of the request that the node reported as long-running; 0 if none

	// confirmsMessages is true if the master held each message back until its replicas had it. No subscriber
	// has then seen a message that the next master lacks.
	confirmsMessages bool
}

// requestsNumbered handles the reply to HOLDFAST LINK, which is the number of replies that the node
// stores for the connection.
func (qc *queueConn) requestsNumbered(v resp.Value) {
	if v.Err() == nil && v.Kind == ':' && v.Int > 0 {
		qc.numbersRequests, qc.window, qc.unchangedAt = true, int(v.Int), qc.position
	}
}

// canNumberRequests reports whether the node should assign sequence numbers to the requests on this
// connection. A master uses them to report outcomes after a lost connection; a replica only to
// identify long-running requests.
func (qc *queueConn) canNumberRequests() bool {
	return qc.native && !qc.nodeQueue.dryRun && (qc.nodeQueue.leadsToMaster() || qc.hello.Can(protocol.CapShared))
}

// numberRequests adds two handshake steps: one asks for the outcomes of the requests that were in
// flight on the previous connection, if necessary, and one makes the node number the requests on the
// new connection.
func (h *handshake) numberRequests(qc *queueConn) {
	qc.id = newLinkID()
	if lost := qc.nodeQueue.lost; lost != nil && lost.askNext {
		question := protocol.LinkPos{ID: lost.id, After: lost.after, At: lost.unchangedAt, RunID: lost.runID}
		question.Overtaken = qc.hello.Can(protocol.CapPipelines)
		h.add(func(qc *queueConn, v resp.Value) string {
			qc.outcomes = protocol.ParseLinkOutcomes(v)
			if strings.HasPrefix(v.Text, "BUSY ") { // retry later: the script that keeps the node busy may be a request of the lost connection
				return v.Text
			}
			return ""
		}, question.Args()...)
	}
	if qc.offersCursors() {
		h.add(func(*queueConn, resp.Value) string { return "" }, protocol.CursorsArgs()...)
	}
	shared := qc.hello.Can(protocol.CapShared) && !qc.nodeQueue.dedicated
	h.add(func(qc *queueConn, v resp.Value) string {
		if v.Text == admission.Full {
			qc.handshake.nodeFull = true
			return v.Text
		}
		qc.requestsNumbered(v)
		return ""
	}, protocol.LinkArgs(qc.id, shared)...)
}

// setNumber records the sequence number that the request had on the lost connection. If e holds
// several commands, as a transaction does, the number is that of the last command.
func (e *entry) setNumber(number uint64) {
	x := new(extra)
	if e.extra != nil {
		*x = *e.extra
	}
	x.lostNumber = number
	e.extra = x
}

// number returns the sequence number that the request had on the lost connection, or 0 if it was not
// in flight there.
func (e *entry) number() uint64 {
	if e.extra == nil {
		return 0
	}
	return e.extra.lostNumber
}

// outcomeIn looks up a request by its sequence number in the outcomes that a node has reported. The
// result is one of the constants executed (returned with the stored reply), replyTooLarge, unknown, or
// sentAgain if the request changed nothing. known is nil if the node has no information.
func outcomeIn(known *protocol.LinkOutcomes, number uint64) (outcome, []byte) {
	if known == nil {
		return unknown, nil
	}
	switch reply, found := known.Replies[number]; {
	case found && len(reply) > 0:
		return executed, reply
	case found:
		return replyTooLarge, nil
	case number <= known.From:
		return unknown, nil
	}
	return sentAgain, nil
}

// resolveLost handles the requests that were in flight when the previous connection was lost. The
// newly connected node has reported which of them took effect. Based on that report, each request is
// answered or queued again.
func (nq *nodeQueue) resolveLost() {
	lost, known := nq.lost, nq.conn.outcomes
	if lost == nil {
		return
	}
	nq.lost, nq.conn.outcomes = nil, nil
	old := nq.fifo
	nq.fifo = fifo{}
	later := laterWritesIn(&old, func(e *entry, _ bool) bool {
		if e.number() == 0 {
			return false
		}
		o, _ := outcomeIn(known, e.number())
		return o != sentAgain
	})
	place := 0
	old.each(func(e *entry, frame []byte, _ bool) {
		place++
		if e.number() == 0 {
			nq.fifo.push(*e, frame)
			return
		}
		if e.mayHaveKilled && lost.masterDied(nq.conn) {
			e.deadMasters++
		}
		e.mayHaveKilled = false
		report := overtakenReport(known, e)
		o, reply := lost.judge(nq.conn, known, e, report, later.mayBeSeen(e, frame, place, report))
		if o == sentAgain {
			e.extra.lostNumber = 0
			nq.fifo.push(*e, frame)
			return
		}
		nq.loop.stats.countOutcome(o)
		if c := e.client; c != nil { // later reads must see this request's effect
			c.reads.observe(nq.conn.shard, nq.conn.position)
		}
		nq.conn.noteAnswered(e, frame)
		local := newLocalReply(e, reply)
		if o == overtaken || o == executed && e.kind == kindRead {
			local.extra.onFail = func() { nq.dropReadState(&local) }
		}
		nq.fifo.push(local, nil)
	})
}

// dropReadState runs after the client has got the stored reply to e. The next master has not executed the
// request, so it neither tracks nor watches its keys.
func (nq *nodeQueue) dropReadState(e *entry) {
	if nq.flushCache(); e.cmd == watchCommand {
		e.client.tx.loseWatch()
	}
}

// overtakenReport returns the master's report on e as an overtaken request, or "" if there is none.
func overtakenReport(known *protocol.LinkOutcomes, e *entry) string {
	if known == nil || readsNoKeys(e.cmd) {
		return ""
	}
	if reply, found := known.Replies[e.number()]; found && len(reply) == 0 && e.kind == kindRead {
		return protocol.ReplyLost // the read deleted an expired key, and its reply was too large
	}
	return string(known.Overtaken[e.number()])
}

// mayBeSeen reports whether e could see a later write of its client if it were resent. The master's report
// rests on the keys that were really read and changed. Without one, the keys in the requests have to do.
func (w laterWrites) mayBeSeen(e *entry, frame []byte, place int, report string) bool {
	switch report {
	case protocol.ReplyRepeatable:
		return false
	case protocol.ReplyLost:
		return w.follow(e, place)
	}
	return w.cover(e, frame, place)
}

// judge decides the outcome of the request e, which was in flight on the lost connection, and returns
// the client's reply unless e is to be resent. The parameter next is the new connection. isOverwritten
// is true if a later request of the same client may have written to the keys of e. report is the result
// of overtakenReport.
func (lost *lostConn) judge(next *queueConn, known *protocol.LinkOutcomes, e *entry, report string, isOverwritten bool) (o outcome, reply []byte) {
	o, reply = outcomeIn(known, e.number())
	repeatable := !e.mayHaveChanged() || o == sentAgain && lost.leavesTrace(e.cmd)
	why := lostBeforeReply(lost.addr)
	switch suspicion := lost.whySuspect(e, next); {
	case o == executed:
		return o, reply
	case report != "" && report != protocol.ReplyRepeatable && report != protocol.ReplyLost:
		return overtaken, []byte(report)
	case o == replyTooLarge && e.kind != kindRead:
		why = connectionLost(lost.addr)
	case suspicion != "" && repeatable:
		o, why = suspected, suspicion
	case isOverwritten:
		o = overwritten
	case o == sentAgain && e.extra.watched:
		o = watchBroken
	case repeatable:
		return sentAgain, nil
	default:
		o = unknown
	}
	return o, outcomeReply(o, e, why)
}

// leavesTrace reports whether the next master would know of every effect that the command had. cmd is nil
// for an unknown command, which a Holdfast node rejects.
func (lost *lostConn) leavesTrace(cmd *command.Command) bool {
	return cmd == nil || changesDataAlone(cmd) || cmd.Full == "script|load" || lost.confirmsMessages && sendsMessage(cmd)
}

// aloneKnowsAnOutcome reports whether qc leads to a working replica, and has a request in flight about which the next
// master knows nothing, such as ACL SETUSER. It applies only if the proxy has seen no switchover begin: it cannot tell
// one that it has missed from a failover, and would give up on the old master too soon.
func (qc *queueConn) aloneKnowsAnOutcome() bool {
	q, lost := &qc.nodeQueue.fifo, lostConn{confirmsMessages: qc.hello.Can(protocol.CapPipelines)}
	at := q.find(func(e *entry) bool { return e.mayHaveChanged() && !lost.leavesTrace(e.cmd) })
	return !qc.shard.planned && qc.numbersRequests && at >= 0 && at < q.inFlight() && hasWorkingReplica(qc.shard.topology, qc.addr)
}

// stillBlocked handles the node's report that the oldest request in flight is still blocked. It
// records that none of the requests in flight had taken effect at the given replication position.
func (qc *queueConn) stillBlocked(at protocol.Position) {
	if q := &qc.nodeQueue.fifo; q.inFlight() > 0 && q.peek().kind == kindBlocking {
		qc.unchangedAt = at
	}
}

// processID begins the IDs of this process's links. A master tells by it which links share the fate of one machine,
// even if several machines have the same address.
var processID = randomHex(5)

func newLinkID() string { return protocol.LinkID(processID, randomHex(10)) }

func randomHex(bytes int) string {
	b := make([]byte, bytes)
	rand.Read(b) // never fails
	return hex.EncodeToString(b)
}
