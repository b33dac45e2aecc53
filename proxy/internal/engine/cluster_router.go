package engine

import (
	"holdfast/backend/command"
	"holdfast/proxy/internal/cluster"
	"holdfast/proxy/internal/freshness"
	"holdfast/proxy/internal/route"
)

// router sends one client's requests to the shards of a cluster, and returns the replies in order.
//
// A client's pending requests are either all routed, which means that they have places in the router's
// ring, or all direct, which means that they are in client.current as they are without a cluster. A
// request of one kind waits until those of the other kind are answered.
//
// These rules keep the requests for one key in order:
//
//  1. All unanswered requests of a client for one slot are in the same node queue. If the slot has a new owner, the
//     next request waits for them.
//  2. In a slot that is known to be moving, a client has only one request in flight.
//  3. A command for all shards waits for the earlier requests, and keeps back the later ones (barrier).
//  4. Requests that a node refuses are sent again by the rules of redirector.
type router struct {
	client    *client
	view      *clusterView
	ring      replyRing
	redirects redirector
	layout    *cluster.Layout // the layout at the time when the ring was last empty
	queued    int             // number of requests that are in a node queue
	retained  int             // bytes that handlers keep for the client
	exclusive bool            // no request is dispatched until the ring is empty
	published uint32          // the tail of the ring after the latest SPUBLISH

	// overdue is the number of input bytes that were waiting behind a request when it reached
	// hold-timeout. They are not held again, or a pipeline would wait that long for each of its requests.
	overdue int
	waiting int // the number of input bytes that were waiting when the client last stalled
}

// routedRequest is a request for one node: a client's request, or a part of it.
type routedRequest struct {
	cmd     *command.Command
	frame   []byte
	slot    int              // ignored if shard is set
	shard   *shard           // if set, the request goes to this shard's master, and never to another shard
	replies int32            // for a transaction, the number of commands in frame; only the last reply counts
	keys    freshness.Bucket // optional: the bucket of the keys, for replica reads
	read    bool             // the request changes nothing, so it can be repeated
	muted   bool             // the client gets no reply

	// onReply, if set, returns what the client gets instead of the reply; nil for nothing. The callbacks of
	// a client run in the order of its requests, once each, unless the client is closed. They also see the
	// proxy's own errors. The reply is valid only during the call.
	onReply func(reply []byte) []byte
}

func newRouter(c *client) *router {
	r := &router{client: c, view: c.loop.cluster}
	r.redirects.router = r
	return r
}

// admits reports whether a request for a slot can be sent now. If not, the client is woken later.
func (r *router) admits(slot int) bool {
	c := r.client
	if c.pendingOutside(r.view.placeholder) || r.redirects.any() {
		return false
	}
	sh := r.view.owner(slot)
	if sh == nil {
		return c.pending == 0
	}
	nq := c.queues.to(sh).master
	if c.pending > 0 && (r.mayOvertake(slot, sh) || nq.fifo.bytes() > maxBacklog && nq.ready()) {
		return false
	}
	if nq.ready() || r.overdue > 0 || !sh.holdIsFull() {
		return true
	}
	_, expired := c.fitsHold(nq)
	if expired {
		r.overdue = r.waiting
	}
	return expired
}

// mayOvertake reports whether a request for a slot of sh could run before an earlier one for that slot.
func (r *router) mayOvertake(slot int, sh *shard) bool {
	switch {
	case r.layout != r.view.layout && (r.layout == nil || r.layout.Owner(slot) != sh.index):
		return true
	case r.view.isMoving(slot):
		return r.ring.unansweredIn(slot) != nil
	case sh.loop.engine.policy != route.MasterOnly:
		nq := r.ring.unansweredIn(slot)
		return nq != nil && !nq.leadsToMaster()
	}
	return false
}

// barrier reports whether all earlier requests are answered. If so, later requests wait until all that
// the caller and its callbacks send is answered too.
func (r *router) barrier() bool {
	r.exclusive = r.client.pending == 0
	return r.exclusive
}

// send queues a request for a master. The caller must have been allowed to by admits or barrier.
func (r *router) send(q routedRequest) {
	if q.shard != nil {
		q.slot = noSlot
	}
	nq := r.masterFor(&q)
	if q.keys == freshness.NoKeys && !q.read && r.view.loop.anyShard().fresh != nil {
		q.keys = freshness.SeveralKeys
	}
	r.sendThrough(nq, &q, route.Write)
}

// masterFor returns the node queue for the master that serves a request, or nil if no shard owns its slot.
func (r *router) masterFor(q *routedRequest) *nodeQueue {
	sh := q.shard
	if sh == nil {
		if sh = r.view.owner(q.slot); sh == nil {
			return nil
		}
	}
	return bypassGate(r.client, r.client.queues.to(sh).master)
}

// sendThrough gives a request of class k a place in the ring and queues it in nq. If nq is nil, the request waits for
// its slot to get an owner.
func (r *router) sendThrough(nq *nodeQueue, q *routedRequest, k route.Class) {
	c := r.client
	ticket, p := r.addPlace()
	p.onReply = q.onReply
	p.slot, p.muted, p.writes, p.overdue = int16(q.slot), q.muted, !q.read, r.overdue > 0
	e := entry{client: c, cmd: q.cmd, repliesLeft: 1, kind: kindRead, keys: q.keys, routed: true, ticket: ticket}
	if !q.read {
		e.kind, c.reads.lastWrite = kindWrite, c.loop.engine.clock.coarse()
	}
	if q.replies > 1 {
		e.repliesLeft, e.extra = q.replies, &extra{lastOnly: true, replies: q.replies}
	}
	switch {
	case nq == nil:
		r.redirects.setAside(&e, q.frame)
		c.loop.wake(c)
	case p.overdue && !nq.ready() && (nq.shard.holdIsFull() || nq.isDown() && q.slot != noSlot && r.view.isMoving(q.slot)):
		c.loop.stats.Unavailable++
		r.ring.store(p, nq.unavailableReply())
		c.loop.wake(c)
	default:
		c.loop.stats.countRequest(nq, k)
		r.enqueue(nq, p, &e, q.frame)
	}
}

func (r *router) addPlace() (ticket uint32, p *replyPlace) {
	if r.ring.len() == 0 {
		r.layout = r.view.layout
	}
	r.client.addPending(r.view.placeholder)
	return r.ring.add()
}

// enqueue queues the request of the place p in nq.
func (r *router) enqueue(nq *nodeQueue, p *replyPlace, e *entry, frame []byte) {
	p.nodeQueue = nq
	r.queued++
	if scriptUseOf(e.cmd) != noScripts {
		nq.prepareScripts(e.cmd, frame)
	}
	if t := nq.set.key.tracker; t != nil && t.state.caching {
		t.sendCaching(nq, p)
	}
	if !nq.ready() {
		nq.beginHold(e, len(frame))
	}
	nq.fifo.push(*e, frame)
	nq.settleSoon()
}

// dequeued records that the request with a ticket has left its node queue, and returns its place.
func (r *router) dequeued(ticket uint32) *replyPlace {
	p := r.ring.at(ticket)
	p.nodeQueue = nil
	r.queued--
	return p
}

// noteExpired records that the request of the place p has reached hold-timeout.
func (r *router) noteExpired(p *replyPlace) {
	if !p.overdue && r.client.stalled {
		r.overdue = r.waiting
	}
}

// isBusy reports whether the client has routed requests pending. r may be nil.
func (r *router) isBusy() bool { return r != nil && r.ring.len() > 0 }

// reply adds a reply of the proxy behind the pending requests.
func (r *router) reply(b []byte) {
	_, p := r.addPlace()
	p.slot = noSlot
	r.ring.store(p, b)
	r.client.loop.memory.spend(len(b))
}

// retain counts n more bytes that a handler keeps toward the client's limits. n is negative when the
// handler lets go of them.
func (r *router) retain(n int) {
	if r.retained += n; n > 0 {
		r.checkLimits(n)
	}
}

// checkLimits applies the memory and output limits after n more bytes were buffered for the client.
func (r *router) checkLimits(n int) {
	c := r.client
	c.loop.memory.spend(n)
	if c.loop.engine.settings.Current().LimitsOutput {
		c.checkOutputLimit()
	}
}

// unsent returns the size of the replies that wait in the router. r may be nil.
func (r *router) unsent() int {
	if r == nil {
		return 0
	}
	return r.ring.early + r.retained
}

// footprint frees spare buffers and returns the router's memory use. r may be nil.
func (r *router) footprint() int {
	if r == nil {
		return 0
	}
	return r.ring.trim() + r.retained + r.redirects.bytes
}

// queues iterates over the node queues that may hold requests of the client, with repeats. r may be nil.
func (r *router) queues(yield func(*nodeQueue) bool) {
	if r == nil {
		return
	}
	for p := range r.ring.all {
		// The reads for a replica that fails are moved to its master.
		if nq := p.nodeQueue; nq != nil && (!yield(nq) || !nq.leadsToMaster() && !yield(nq.pool.master)) {
			return
		}
	}
}

// awaitsMaster reports whether one of the client's requests is held for a master. r may be nil.
func (r *router) awaitsMaster() bool {
	for nq := range r.queues {
		if nq.leadsToMaster() && nq.isDown() {
			return true
		}
	}
	return false
}

// close drops the unsent requests of a client that has disconnected.
func (r *router) close() {
	r.redirects.timer.Stop()
	seen := map[*nodeQueue]bool{}
	for nq := range r.queues {
		if !seen[nq] {
			seen[nq] = true
			nq.fifo.forgetClient(r.client)
			nq.settleSoon()
		}
	}
}
