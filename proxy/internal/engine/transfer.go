package engine

import (
	"maps"
	"slices"
	"time"

	"holdfast/backend/netio"
	"holdfast/proxy/internal/nodeconn"
)

// transfer moves clients to another event loop. The rules:
//
//  1. A client moves between two requests, and only if no node and no other client keeps state for it. A busy client
//     always has requests pending, so its next ones are delayed until those are answered.
//  2. It moves only if its password is still valid, and the other loop has logged in with it. A refused login would
//     close the client.
//  3. Both loops stop for the move, at one point among the work that is posted to all loops (Engine.eachLoop). So
//     such work finds each client exactly once.
//  4. The other loop gets a new client. The old one counts as closed for whatever still refers to it.
//  5. Nobody moves during a reload.
type transfer struct {
	from, to *loop
	clients  []*client // those that have yet to move
	moved    int
}

// transferState is a client's part in transfers.
type transferState struct {
	delayed     bool   // by rule 1
	barredUntil uint64 // after a move or an attempt that has failed, in ms since the proxy started
}

const (
	barredFor        = 60_000 // ms; each attempt adds to the ACL LOG, but a slow master counts as refusing too
	settlesFor       = 3_000  // ms; otherwise one heavy client would keep all others moving back and forth
	maxTransferred   = 256    // bounds how long the two loops stop
	transferAttempts = 15     // each waits a millisecond longer than the one before
)

// transferClients moves up to n clients, and returns how many have moved. A loop must not call it.
func (eng *Engine) transferClients(from, to *netio.Loop, n int, idleToo bool) int {
	var t transfer
	logins := map[nodeconn.Credentials]bool{}
	eng.onBothLoops(from, to, func() {
		t.from, t.to = eng.loopOf(from), eng.loopOf(to)
		for c := range t.from.clients.Values {
			if len(t.clients) < min(n, maxTransferred) && (isActive(c) || idleToo && c.pending == 0) && mayChangeLoop(c) {
				t.clients = append(t.clients, c)
				if cred := c.queues.key.cred; !cred.ByCertificate {
					logins[cred] = true
				}
			}
		}
	})
	if t.clients == nil {
		return 0
	}
	refused := eng.monitor.RefusedLogins(maps.Keys(logins))
	for i := 0; i <= transferAttempts && len(t.clients) > 0; i++ {
		time.Sleep(time.Duration(i) * time.Millisecond)
		eng.onBothLoops(from, to, func() {
			t.clients = slices.DeleteFunc(t.clients, func(c *client) bool {
				if c.transfer.delayed = false; refused[c.queues.key.cred] || i == transferAttempts {
					c.transfer.barredUntil = eng.clock.coarse() + barredFor
				}
				done := !mayChangeLoop(c) || t.try(c)
				if !c.closed && !c.transfer.delayed {
					t.from.wake(c)
				}
				return done
			})
		})
	}
	return t.moved
}

// onBothLoops runs fn by rule 3, and waits until it has run or the proxy has stopped.
func (eng *Engine) onBothLoops(a, b *netio.Loop, fn func()) {
	done := make(chan struct{})
	eng.mu.Lock()
	a.PostWith(b, func() {
		fn()
		close(done)
	})
	eng.mu.Unlock()
	select {
	case <-done:
	case <-eng.server.Done():
	}
}

// mayChangeLoop reports whether c could move once its pending requests are answered.
func mayChangeLoop(c *client) bool {
	reload := &c.loop.engine.reload
	switch {
	case reload.handingOver.Load(), reload.adopting.Load(), c.closed, c.leaving, c.halfClosed:
	case !c.access.authenticated, c.transfer.barredUntil > c.loop.engine.clock.coarse(), c.pinnedPool().master.isDown():
	case c.dedicated != nil, c.shared != nil, c.delayed != nil, c.monitors, c.isRedirectTarget, c.queues.key.tracker != nil:
	case c.tx.inMulti, c.tx.watching(), c.tx.guard != nil, c.completion != nil:
	case c.awaitsAnswer, c.wait.round != nil, c.lookup != nil, c.reserved != nil, c.overflowSince != 0:
	case c.roomWait != roomWait{}:
	case c.pinnedPool().shard.resubscription != nil: // a new loop would not delay its PUBLISH
	default:
		return true
	}
	return false
}

// try takes the next step for c, and reports whether c has moved.
func (t *transfer) try(c *client) bool {
	key := c.queues.key
	key.stripe = t.to.stripeOf(c.id)
	set := t.to.queueSetFor(key)
	if !set.connectLike(c.queues) {
		return false
	}
	c.transfer.delayed = true
	return c.pending == 0 && !c.router.isBusy() && c.conn.Transfer(t.to.io, func(conn *netio.Conn) netio.Session {
		t.moved++
		return replaceClient(c, conn, set)
	})
}

// connectLike connects s to each master that other is connected to, and reports whether all those links are ready.
func (s *queueSet) connectLike(other *queueSet) (ready bool) {
	if len(s.pools) != len(other.pools) { // a new loop may know a shard before the others do
		return false
	}
	ready = true
	for i, p := range s.pools {
		if other.pools[i].master.ready() && !p.master.ready() {
			p.master.dial()
			ready = false
		}
	}
	return ready
}

// replaceClient applies rule 4. Unlike loop.adoptSession, it need not translate logins, grants and times.
func replaceClient(old *client, conn *netio.Conn, set *queueSet) *client {
	from, to := old.loop, set.loop
	from.meter.collect(old)
	c := newClient(to, conn, old.connectedAt)
	c.id, c.Options, c.tx.client = old.id, old.Options, c
	c.lastActive, c.lastCommand, c.totals, c.metered, c.rehearsal = old.lastActive, old.lastCommand, old.totals, old.metered, old.rehearsal
	c.isCheck = old.isCheck
	c.rate = rateLimit{tokens: old.rate.tokens, at: old.rate.at}
	c.stalled, c.share, c.transfer.barredUntil = old.stalled, old.share, to.engine.clock.coarse()+settlesFor
	c.reads.lastWrite, c.reads.waitingSince = old.reads.lastWrite, old.reads.waitingSince
	for i, sh := range from.shards {
		*c.reads.token(to.shards[i]) = *old.reads.token(sh)
		to.shards[i].hadPlainMaster = to.shards[i].hadPlainMaster || sh.hadPlainMaster // the loop may be younger than that master
	}
	c.access.admit()
	c.moveTo(set)
	set.adoptGeneration(c, old.generation)
	c.wait.restore(old.wait.state())
	c.wait.writes.scattered = len(old.wait.writes.terms) > 0
	c.router.restore(old.router.state())
	c.wait.watchMasters()
	to.clients.Put(c.id, c)

	old.closed = true
	old.queues.sessions--
	from.clients.Delete(old.id)
	from.memory.runSoon()
	to.memory.runSoon()
	return c
}
