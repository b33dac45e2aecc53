package engine

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"holdfast/backend/netio"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/cluster"
)

// redirector sends a client's requests again after a node has refused them with MOVED, ASK, TRYAGAIN or
// a similar error. The node still executes the requests behind a refused one, so these rules apply:
//
//  1. After the first refusal the client's input waits, and its requests in flight finish. Those that
//     have not yet been sent to that node count as refused.
//  2. If one of those has written a key of a refused request, the refused request is answered
//     -NOTAPPLIED. Sent again, it would overwrite or read the later value.
//  3. If one of those has read a key of a refused request, its reply is dropped and it counts as refused.
//  4. The refused requests are then sent again one at a time, in order, for up to hold-timeout.
//  5. A script can write and then return an error that looks like a refusal. It is sent again only if the
//     layout shows the move, or the node also refuses a probe: an empty script with the same keys.
type redirector struct {
	router    *router
	bySlot    map[int][]*refusedRequest
	bytes     int          // total size of the refused requests
	refusedBy *nodeQueue   // the node queue of the latest refusal, which has no unsent requests of the client
	timer     *netio.Timer // ends the pause before the next attempt
}

const (
	firstPause = time.Millisecond
	lastPause  = 32 * time.Millisecond
	// redirectLife is how long the address in a redirect is used. After that, the slot's owner is asked again.
	redirectLife = 100 * time.Millisecond
)

var (
	askingRequest   = resp.AppendCommand(nil, "ASKING")
	errAskingDenied = appendError("NOPERM the key is moving to another shard, and this user may not follow it: add +asking to the user's ACL rules")
	errShardRemoved = appendError("UNAVAILABLE a shard left the cluster before it took this request: send the request again")
)

// any reports whether a refused request is still unanswered.
func (d *redirector) any() bool { return d.bytes > 0 }

// examine looks at a node's reply to the request e. It returns the reply for the client, or nil if the
// request will be sent again.
func (d *redirector) examine(qc *queueConn, e *entry, request, reply []byte) []byte {
	p := d.router.ring.at(e.ticket)
	q, slot := p.refused, int(p.slot)
	if to, ok := cluster.ParseRedirect(reply); ok && (to.Kind == cluster.Retry || to.Slot == slot) {
		if e.extra != nil && e.extra.askingDenied {
			return errAskingDenied
		}
		qc.shard.loop.stats.Redirects[to.Kind]++
		d.router.view.noteRedirect(slot)
		if lookup := d.router.client.lookup; lookup != nil && to.Kind == cluster.Retry {
			qc.shard.lookups.add(lookup)
		}
		q = d.setAside(e, request)
		q.noteRefusal(qc, to, reply)
		if d.refusedBy != qc.nodeQueue {
			d.refusedBy = qc.nodeQueue
			d.withdraw(qc.nodeQueue, q.why)
		}
		return nil
	}
	if q != nil && q.probing {
		return d.endProbing(qc, q)
	}
	if q != nil {
		request, q.answeredBy = q.frame, qc.node
	}
	if qc.hasLostScript(e.cmd, request, reply) && (q == nil || q.noScript == nil) {
		q = d.setAside(e, request)
		q.noScript, q.pause, q.why = bytes.Clone(reply), 0, refusalText(qc, reply)
		return nil
	}
	if q != nil || slot == noSlot || len(d.bySlot[slot]) == 0 {
		return reply
	}
	keys := keysIn(e.cmd, request)
	if p.writes {
		d.noteWrite(e.ticket, keys)
		return reply
	}
	for _, earlier := range d.bySlot[slot] {
		if earlier.precedes(e.ticket) && !earlier.overtaken && earlier.touches(keys) {
			d.setAside(e, request).why = earlier.why
			return nil
		}
	}
	return reply
}

// endProbing runs when a node has accepted a probe. It returns nil if the script can now be sent there,
// and the reply for the client if the script has already run.
func (d *redirector) endProbing(qc *queueConn, q *refusedRequest) []byte {
	v := d.router.view
	q.probing, q.pause, q.refusedAt = false, 0, v.loop.engine.clock.now()
	if !q.isUnconfirmed(v) {
		return nil
	}
	if q.entry.kind == kindWrite {
		d.noteWrite(q.entry.ticket, keysIn(q.entry.cmd, q.frame))
	}
	if qc.addr != q.refuser {
		return q.unconfirmedReply()
	}
	return q.unconfirmed
}

// noteWrite applies rule 2 after the request with a ticket may have written keys. nil stands for all keys
// of its slot.
func (d *redirector) noteWrite(ticket uint32, keys keySet) {
	slot := int(d.router.ring.at(ticket).slot)
	if slot == noSlot {
		return
	}
	for _, q := range d.bySlot[slot] {
		q.overtaken = q.overtaken || q.precedes(ticket) && q.touches(keys)
	}
}

// withdraw sets aside the client's unsent requests in nq. They could otherwise reach the next master before the refused
// ones.
func (d *redirector) withdraw(nq *nodeQueue, why string) {
	r := d.router
	nq.fifo.removeUnsent(func(e *entry, frame []byte) bool {
		if e.client != r.client || !e.routed || e.kind == kindLocalReply {
			return false
		}
		if r.ring.at(e.ticket).refused.isUnconfirmed(r.view) {
			return false
		}
		d.setAside(e, frame).why = why
		r.dequeued(e.ticket)
		return true
	})
	if nq.set.key.tracker != nil && nq.ready() { // use up a CLIENT CACHING whose request was withdrawn
		nq.pushOwn(pingRequest, 1, func([]byte) {}, nil)
	}
}

// confirm sends the probe of rule 5, if the refused request of p needs one. It does not wait for the
// request's turn, because the reason for the refusal could be gone by then.
func (d *redirector) confirm(p *replyPlace) {
	if q := p.refused; q.unconfirmed != nil {
		e, frame := q.attempt()
		d.router.enqueue(d.router.client.queues.to(q.target).master, p, &e, frame)
	}
}

// setAside keeps the request e, which has had no effect, in order to send it again.
func (d *redirector) setAside(e *entry, frame []byte) *refusedRequest {
	p, l := d.router.ring.at(e.ticket), d.router.view.loop
	d.router.client.queues.key.tracker.flush()
	now := l.engine.clock.now()
	q := p.refused
	if q == nil {
		q = newRefusedRequest(e, p, frame, now)
		if d.bySlot == nil {
			d.bySlot = map[int][]*refusedRequest{}
		}
		p.refused, d.bySlot[q.slot] = q, append(d.bySlot[q.slot], q)
		d.bytes += len(frame)
		l.stats.Refusals++
	} else {
		q.backOff()
	}
	q.refusedAt, q.target = now, nil
	return q
}

// forget removes a refused request that has been answered.
func (d *redirector) forget(q *refusedRequest) {
	d.bySlot[q.slot] = slices.DeleteFunc(d.bySlot[q.slot], func(other *refusedRequest) bool { return other == q })
	if d.bytes -= len(q.frame); d.bytes == 0 {
		d.bySlot, d.refusedBy = nil, nil
	}
}

// resend sends the refused request of the oldest place p again, now or after a pause. If the request
// must not be sent any more, resend returns the error for the client.
func (d *redirector) resend(p *replyPlace) (failure []byte) {
	r, q := d.router, p.refused
	if d.timer != nil {
		return nil
	}
	if r.client.halfClosed && q.backoff == lastPause { // the client has probably timed out; see client.Ended
		r.client.conn.Close()
		return nil
	}
	clock := r.view.loop.engine.clock
	nq, whyNot := d.nextQueue(q)
	if nq == nil {
		r.view.noteRedirect(q.slot)
		q.backOff()
		q.refusedAt, q.target, q.why = clock.now(), nil, whyNot
	}
	if failure := d.giveUp(p); failure != nil {
		return failure
	}
	if wait := q.pause - clock.since(q.refusedAt); wait > 0 || nq == nil {
		r.view.loop.arm(&d.timer, max(wait, firstPause), r.advance)
		return nil
	}
	q.target = nq.shard
	e, frame := q.attempt()
	r.enqueue(nq, p, &e, frame)
	return nil
}

// nextQueue returns the node queue for the next attempt, or the reason why there is none. The request does not wait in
// a node queue that is down, because its hold-timeout would begin again there.
func (d *redirector) nextQueue(q *refusedRequest) (nq *nodeQueue, whyNot string) {
	sh := d.nextShard(q)
	if sh == nil {
		return nil, d.router.view.whyUnowned(q.slot)
	}
	set := d.router.client.queues
	if d.router.ring.at(q.entry.ticket).untracked {
		set = set.untracked()
	}
	if nq = bypassGate(d.router.client, set.to(sh).master); nq.isDown() {
		if refusal := nq.login.RefusedAfter(q.since, nq.loop.engine.clock.now()); refusal != nil {
			q.loginError = refusal
		}
		nq.dial()
		return nil, nq.whyNotReady()
	}
	return nq, ""
}

// nextShard returns the shard for the next attempt, or nil if the slot has no owner.
func (d *redirector) nextShard(q *refusedRequest) *shard {
	v := d.router.view
	switch {
	case q.fixed != nil:
		return q.fixed
	case q.target != nil && v.loop.engine.clock.since(q.refusedAt) < redirectLife:
		return q.target
	}
	q.asking = false
	return v.owner(q.slot)
}

// giveUp returns the error for a refused request that must not be sent again, or nil.
func (d *redirector) giveUp(p *replyPlace) []byte {
	c, q := d.router.client, p.refused
	limit := c.loop.engine.cfg.HoldTimeout
	switch {
	case q.overtaken && q.noScript != nil:
		return q.noScript
	case q.loginError != nil:
		return q.loginError
	case q.overtaken:
		c.loop.stats.NotApplied++
		return appendError(fmt.Sprintf("NOTAPPLIED %s has changed nothing and is not sent again, because a later write of this client to the same keys has overtaken it: %s",
			commandName(&q.entry), q.why))
	case q.fixed != nil && q.fixed.retired:
		c.loop.stats.Unavailable++
		return errShardRemoved
	case q.pause > 0 && (p.overdue || c.loop.engine.clock.since(q.since) >= limit):
		d.router.noteExpired(p)
		c.loop.stats.Unavailable++
		return appendError(fmt.Sprintf("UNAVAILABLE no master took this request within %s: %s", limit, q.why))
	}
	return nil
}

// whyUnowned explains, for error messages, why a slot has no owner.
func (v *clusterView) whyUnowned(slot int) string {
	if v.layout == nil {
		return v.loop.engine.source.NoLayoutError().Error()
	}
	return fmt.Sprintf("no shard owns slot %d: check the cluster with redis-cli --cluster check", slot)
}
