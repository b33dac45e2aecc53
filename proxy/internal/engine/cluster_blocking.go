package engine

import (
	"bytes"
	"slices"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/cluster"
	"holdfast/proxy/internal/multi"
)

// blockInCluster sends a blocking command on a dedicated connection to the shard of its slot. It returns
// false if the request has to wait. The command is its client's only pending request, so it can follow
// redirects without overtaking another.
func blockInCluster(c *client, slot int, cmd *command.Command, args [][]byte, frame []byte) bool {
	if c.pending > 0 {
		return false
	}
	sh := c.loop.cluster.ownerOrAny(slot)
	if c.lookup == nil {
		if ends := streamEndsIn(cmd, args); len(ends) > 0 {
			lookUpStreamsInSlot(c, slot, ends)
			return false
		}
	} else if c.lookup.askAsOwnUser(sh) {
		return false
	}
	return c.sendBlocking(c.queues.to(sh), cmd, args, frame)
}

var xrevrangeCommand = command.Named("xrevrange")

// lookUpStreamsInSlot asks for the IDs that $ stands for in an XREAD. While the slot's shard does not serve,
// its lookupGate keeps later writes behind the queries.
func lookUpStreamsInSlot(c *client, slot int, ends []streamEnd) {
	if !c.router.admits(slot) {
		return
	}
	beginLookup(c, ends)
	c.lookup.waiting = len(ends)
	c.suspend()
	if nq := c.queues.to(c.loop.cluster.ownerOrAny(slot)).master; nq.isDown() || nq.shard.unreachable {
		nq.shard.lookups.add(c.lookup)
	}
	for i := range ends {
		end := &ends[i]
		end.lookup = c.lookup
		c.router.send(routedRequest{cmd: xrevrangeCommand, frame: end.question(nil), slot: slot, read: true, onReply: func(reply []byte) []byte {
			end.takeReply(reply)
			return nil
		}})
	}
}

// ownerOrAny returns the owner of a slot. If none is known, it returns a shard that can redirect.
func (v *clusterView) ownerOrAny(slot int) *shard {
	if sh := v.owner(slot); sh != nil {
		return sh
	}
	return v.reachableShard()
}

// detour records the redirects of a blocking command or a first WATCH. Such a request follows them by
// moving to a dedicated connection of another shard.
type detour struct {
	hops         int    // number of redirects in quick succession
	since, last  uint64 // when the first and the latest of them arrived, on the proxy's clock
	asking       bool   // the request follows an ASK
	askingDenied bool   // the user may not run ASKING
	woken        bool   // the proxy has sent CLIENT UNBLOCK, because the slot has begun to move
	recheck      bool   // the request has been sent again after that
}

const (
	// freeHops is how many redirects are followed without a pause: a MOVED and an ASK.
	freeHops = 2
	// detourPause is the delay before each further attempt.
	detourPause = 50 * time.Millisecond
	// detourEndsAfter is how long a node must keep a request for it to count as accepted. Time spent blocked
	// does not count toward hold-timeout.
	detourEndsAfter = 500 * time.Millisecond
)

// detourSlot returns the slot of a request that follows redirects by a detour, and noSlot for any other.
func detourSlot(e *entry, request []byte) int {
	if e.client == nil || e.kind != kindBlocking && (e.cmd != watchCommand || e.kind != kindRead || e.client.tx.watched != multi.Pending) {
		return noSlot
	}
	return slotOf(e.cmd, argumentsOf(request))
}

func (x *extra) ensureDetour() *detour {
	if x.detour == nil {
		x.detour = new(detour)
	}
	return x.detour
}

// redirectIn returns the redirect that an error reply amounts to.
func (d *detour) redirectIn(reply []byte) (cluster.Redirect, bool) {
	switch {
	case d.woken && bytes.HasPrefix(reply, []byte("-UNBLOCKED client unblocked ")),
		bytes.HasPrefix(reply, []byte("-UNBLOCKED force unblock ")),                  // the node has become a replica
		bytes.HasPrefix(reply, []byte("-UNBLOCKED the stream key no longer exists")): // Redis 7.0 also says this of a stream that has migrated
		return cluster.Redirect{Kind: cluster.Retry}, true
	}
	return cluster.ParseRedirect(reply)
}

// takeDetour handles an error reply on a dedicated connection in a cluster. It returns false, without
// any effect, unless the error is a redirect that the oldest request can follow.
func (qc *queueConn) takeDetour(reply []byte) bool {
	nq, l := qc.nodeQueue, qc.shard.loop
	e := nq.fifo.peek()
	slot := detourSlot(e, nq.fifo.firstFrame())
	if slot < 0 {
		return false
	}
	d := e.extra.ensureDetour()
	to, ok := d.redirectIn(reply)
	if !ok {
		return false
	}
	nq.singleUse = nq.singleUse || bytes.HasPrefix(reply, []byte("-UNBLOCKED ")) // a demoted master closes the connection next
	l.cluster.noteRedirect(slot)
	l.stats.Refusals++
	d.countHop(l.engine.clock)
	if bytes.HasPrefix(reply, []byte("-TRYAGAIN ")) && hasTimedOut(e, argumentsOf(nq.fifo.firstFrame()), l.engine.clock.now()) {
		qc.deliverReply(resp.AppendNullArray(nil, e.client.proto()))
		return true
	}
	why := refusalText(qc, reply)
	if failure := d.giveUp(l, e, nq.fifo.firstFrame(), why); failure != nil {
		qc.deliverReply(failure)
		return true
	}
	var sh *shard
	if to.Kind != cluster.Retry {
		sh = l.cluster.shardNamedBy(qc.addr, to.Addr)
	}
	d.asking, d.recheck, d.woken = sh != nil && to.Kind == cluster.Ask, d.woken, false
	if sh == nil {
		sh = l.cluster.ownerOrAny(slot)
	}
	d.move(nq, sh, why)
	return true
}

func (d *detour) countHop(clock *clock) {
	if d.hops == 0 || clock.since(d.last) >= detourEndsAfter {
		d.hops, d.since = 0, clock.now()
	}
	d.hops, d.last = d.hops+1, clock.now()
}

// giveUp returns the error for a request that must not be sent again, or nil.
func (d *detour) giveUp(l *loop, e *entry, request []byte, why string) []byte {
	switch clock, limit := l.engine.clock, l.engine.cfg.HoldTimeout; {
	case d.askingDenied:
		return errAskingDenied
	case len(streamEndsIn(e.cmd, argumentsOf(request))) > 0 && clock.since(e.extra.issuedAt) > negligibleHold:
		return errStreamEndLost
	case d.hops > freeHops && clock.since(d.since) >= limit:
		l.stats.Unavailable++
		return appendError("UNAVAILABLE no master took this request within " + limit.String() + ": " + why)
	}
	return nil
}

// move passes the oldest request of from, which has had no effect, to a dedicated connection of sh.
func (d *detour) move(from *nodeQueue, sh *shard, why string) {
	e, request := *from.fifo.peek(), bytes.Clone(from.fifo.firstFrame())
	from.fifo.pop()
	c, pause := e.client, d.hops > freeHops && !d.asking
	if e.kind == kindBlocking {
		request = withRemainingTimeout(&e, request, c.loop.engine.clock.now())
	}
	var to *nodeQueue
	if !pause {
		to, _ = c.queues.to(sh).takeDedicated(c)
	}
	if to == nil { // replace the connection, so that their number does not grow
		to, from.singleUse = c.queues.to(sh).newDedicated(c), true
	}
	if pause {
		to.attempts.noteDown(why)
		to.pauseDialling(detourPause)
	}
	if d.asking {
		to.pushOwn(askingRequest, 1, func(reply []byte) { d.askingDenied = bytes.HasPrefix(reply, []byte("-NOPERM ")) }, nil)
	}
	e.heldSince = 0
	to.push(e, request)
	if c.current = to; e.cmd == watchCommand {
		c.dedicated = to
	}
	if c.dedicated != from {
		from.release()
	}
}

// reviewDedicated looks, after a change of layout, for requests on dedicated connections that would
// otherwise wait in vain.
func (v *clusterView) reviewDedicated() {
	for pool := range v.loop.pools {
		for _, nq := range slices.Clone(pool.dedicated) {
			if c := nq.owner; c != nil && c.current == nq && c.moving == staying && nq.fifo.len() > 0 {
				v.reviewRequest(nq)
			}
		}
	}
}

func (v *clusterView) reviewRequest(nq *nodeQueue) {
	for nq.conn == nil && nq.shard.retired && nq.fifo.len() > 1 && nq.fifo.peek().kind == kindOwn {
		nq.fifo.peek().giveUpOwn()
		nq.fifo.pop()
	}
	if nq.fifo.len() != 1 {
		return
	}
	e, request := nq.fifo.peek(), nq.fifo.firstFrame()
	slot := detourSlot(e, request)
	if slot < 0 {
		return
	}
	switch d, owner := e.extra.ensureDetour(), v.owner(slot); {
	case owner == nil:
	case owner != nq.shard && nq.isDown() && nq.fifo.inFlight() == 0: // a master that is down sends no redirect
		d.asking = false
		d.move(nq, owner, nq.whyNotReady())
	case !v.layout.Moving(slot):
		d.recheck = false
	case owner == nq.shard && !d.woken && !d.recheck && len(keysIn(e.cmd, request)) == 1:
		d.wake(nq)
	}
}

// wake unblocks a command at the owner of a slot that has begun to move, so that it is sent again and
// gets ASK. A new element would go to the importing shard, unnoticed until the move ends. This cannot
// help a command with several keys, which the importing shard refuses while one of them is missing.
func (d *detour) wake(nq *nodeQueue) {
	if !nq.ready() || nq.conn.clientID == 0 || nq.fifo.inFlight() == 0 || nq.fifo.peek().kind != kindBlocking || nq.owner.dedicated == nq {
		return
	}
	d.woken, nq.singleUse = true, true // a late CLIENT UNBLOCK must not hit the connection's next command
	nq.askToUnblock()
}
