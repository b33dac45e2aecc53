package engine

import (
	"strings"

	"holdfast/backend/resp"
	"holdfast/proxy/internal/link"
)

// loginFailed forwards a handshake error, such as a wrong password or an invalid database, to all clients with requests
// in the node queue, and closes those whose login has failed. A replica's requests go to the master instead.
func (qc *queueConn) loginFailed(text string) {
	nq := qc.nodeQueue
	nq.disconnect(link.Dropped, text)
	if nq.node != nil { // the node is a replica, and nq.disconnect has already moved the requests to the master's queue
		nq.login.Refuse(nil, max(1, nq.loop.engine.clock.coarse()))
		return
	}
	owner, reply, barred := nq.owner, resp.AppendError(nil, text), qc.handshake.loginRefused
	nq.login.Refuse(reply, nq.loop.engine.clock.now())
	deleted := barred && nq.lost != nil && nq.lost.Addr == qc.addr // the same node has ended the connection and refuses the user, as after ACL DELUSER
	mayBeDeleted := nq.userMayBeDeleted(qc.nodeProcess())          // Redis closes such clients without an error
	explain := func(c *client) {
		c.access.oldPassword = c.access.oldPassword || barred && !mayBeDeleted && c.access.authenticated && !c.leaving && strings.HasPrefix(text, "WRONGPASS ")
	}
	if owner != nil {
		owner.tx.watched.Lose() // or the proxy would keep reconnecting for it
	}
	for nq.fifo.len() > 0 {
		e := *nq.fifo.peek()
		ownError := e.isPrerequisite() && e.kind != kindLocalReply && !qc.handshake.answers(&e, nq.fifo.firstFrame(), text)
		nq.fifo.pop()
		if e.client == nil {
			e.giveUpOwn()
			continue
		}
		if c := e.client; strings.HasPrefix(text, "WRONGPASS ") && c.queues != nq.set && c.id != qc.handshake.applicant && !e.origin().internal {
			logRefusedLogin(c, nq.set.key.cred.UserName()) // several clients have shared one attempt
		}
		if deleted && e.number() > 0 && !e.routed && e.client.queues == nq.set {
			e.client.closeUnanswered()
		}
		if e.client.queues == nq.set {
			explain(e.client)
		}
		switch {
		case e.kind == kindLocalReply:
			e.answer(e.localReply())
		case e.maybeExecuted():
			e.answer(nq.loop.stats.outcomeReply(link.Unknown, &e, link.BeforeReply(qc.addr)))
		default:
			e.client.access.told = e.client.access.told || e.client.access.oldPassword && !e.noReply
			e.answerAs(reply, ownError)
		}
		if barred && e.client.queues == nq.set {
			e.client.logOut()
		}
	}
	for c := range nq.subscribers(false) {
		explain(c)
	}
	nq.closeSubscribers(text)
	if barred && owner != nil {
		explain(owner)
		owner.logOut()
	}
	if barred && nq == nq.pool.master {
		for c := range nq.loop.clients.Values {
			if c.queues == nq.set {
				explain(c)
				c.logOut()
			}
		}
	}
	nq.set.forgetUnused()
}

// rejectOwner handles a node's refusal to accept another dedicated connection: it sends the error to
// the client that owns the connection, and closes that client. If the client had requests in flight on
// a lost connection, the proxy keeps reconnecting until hold-timeout instead.
func (qc *queueConn) rejectOwner(text string) {
	nq := qc.nodeQueue
	owner := nq.owner
	onlyWatches := owner != nil && nq.fifo.len() == 0 && nq.mirror == nil && nq.guard() != nil
	if onlyWatches {
		owner.tx.watched.Lose()
	}
	if owner == nil || onlyWatches || nq.lost != nil && nq.fifo.len() > 0 {
		qc.fail(qc.addr + ": " + text)
		return
	}
	qc.loginFailed(text)
	nq.connectLater(text)
	owner.closeWhenAnswered()
}
