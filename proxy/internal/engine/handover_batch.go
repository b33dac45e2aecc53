package engine

import (
	"maps"
	"sync"
	"time"

	"holdfast/proxy/internal/link"
	"holdfast/proxy/internal/nodeconn"
	"holdfast/proxy/internal/reload"
)

// clientBatch is the batch of clients that move to the new process together during a reload, because they cannot move
// individually:
//
//   - Subscribers that share a connection would miss or repeat messages on another connection.
//   - A client whose password has changed is logged in only on the connections that it shares.
//   - A client with CLIENT TRACKING REDIRECT must be in the same process as its target.
//
// These clients move to the new process last, together with their shared connections to the master
// (called links). The batch also includes clients whose state an earlier Holdfast release could not
// take over. The batch is prepared in three steps, and all event loops finish each step before the
// next begins:
//
//  1. The proxy stops processing the clients' requests, and delivers their outstanding replies.
//  2. I/O on their connections to the master is suspended. Further messages wait in the sockets.
//  3. The clients' state is serialized, with all messages that were read until then.
//
// The new process accepts or rejects the whole batch of clients at once. A client that is not ready
// for the transfer in time is disconnected.
type clientBatch struct {
	stale map[nodeconn.Credentials]bool // logins that the master now refuses
	loops map[*loop]*batchLoop
}

// batchLoop is one event loop's part of a clientBatch.
type batchLoop struct {
	handover *handover
	batch    *clientBatch
	loop     *loop
	index    int
	deadline time.Time                 // when the current step stops waiting for slow clients
	links    map[*nodeQueue]*queueConn // the shared node queues already serialized for the new process, each with its connection to the master or nil
	frozen   map[*client]bool          // per client: true if I/O on its dedicated connection is suspended, or if it has no such connection
	stripes  map[*queueSet]int         // numbers the sets, which the new process would merge if it drops or resolves their grants
	parcels  []reload.Parcel
}

// batchStepTimeout is how long each step of preparing a clientBatch waits for a client that does not read its replies.
const batchStepTimeout = 3 * time.Second

// needs reports whether c cannot move to the new process individually, and so has to be part of the batch.
func (b *clientBatch) needs(c *client) bool {
	return c.shared != nil || c.redirection() != nil || c.isRedirectTarget || unknownToReleases(c) ||
		c.access.authenticated && b.stale[c.queues.key.cred]
}

// unknownToReleases reports whether an earlier Holdfast release would be unable to take over c in a
// reload. That is the case if c has an open MULTI with commands that the proxy must handle itself, or
// has a WAIT that an earlier release has sent to a plain Redis.
func unknownToReleases(c *client) bool {
	nq := c.current
	return c.tx.replay != nil || c.wait.round == nil && nq.isBlocked() && nq.fifo.last().requests() > 1
}

// staleLogins returns the credentials of logged-in clients that the master now refuses.
func (eng *Engine) staleLogins() map[nodeconn.Credentials]bool {
	var mu sync.Mutex
	inUse := map[nodeconn.Credentials]bool{}
	eng.sumLoops(func(l *loop) int {
		mu.Lock()
		defer mu.Unlock()
		for c := range l.clients.Values {
			if cred := c.queues.key.cred; c.access.authenticated && !cred.ByCertificate && !(cred.Login && cred.Ordinary() == eng.own.Ordinary()) {
				inUse[cred] = true
			}
		}
		return 0
	})
	mu.Lock()
	defer mu.Unlock()
	return eng.monitor.RefusedLogins(maps.Keys(inUse))
}

// moveBatch offers the remaining clients and their shared connections to the new process as one batch.
func (h *handover) moveBatch() error {
	b := h.batch
	b.loops = map[*loop]*batchLoop{}
	for i, l := range h.engine.allLoops() {
		b.loops[l] = &batchLoop{stripes: map[*queueSet]int{}, handover: h, batch: b, loop: l, index: i, links: map[*nodeQueue]*queueConn{}, frozen: map[*client]bool{}}
	}
	err := b.assemble(h)
	if h.engine.tasks.Context().Err() != nil { // skip the cleanup: the event loops may still be serializing clients
		return err
	}
	header := &reload.Client{ID: reload.BatchID}
	o := &reload.Offer{ID: reload.BatchID, Parcels: []reload.Parcel{{Message: header}}, Settle: b.settle}
	for _, share := range b.loops {
		o.Parcels = append(o.Parcels, share.parcels...)
	}
	if header.BatchSize = len(o.Parcels) - 1; err == nil && header.BatchSize > 0 {
		h.out.Offer(o)
		return nil
	}
	o.Close()
	b.settle(false)
	return err
}

// assemble prepares the batch of clients for its transfer to the new process in three steps, each run
// on all event loops: suspend the clients, suspend their connections to the master, and serialize the
// clients.
func (b *clientBatch) assemble(h *handover) error {
	limit := time.Now().Add(h.timeout())
	for _, step := range []func(*batchLoop) int{(*batchLoop).stop, (*batchLoop).freeze, (*batchLoop).pack} {
		deadline := time.Now().Add(batchStepTimeout)
		if limit.Before(deadline) {
			limit = deadline
		}
		err := h.repeat(limit, func(l *loop) int {
			share := b.loops[l]
			if share == nil { // the loop was started by a TLS client after b.loops was filled
				return 0
			}
			share.deadline = deadline
			return step(share)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// stop suspends the processing of this loop's client requests. It is the first step in moving a batch
// of clients to the new process during a reload. It returns the number of clients that are not ready
// for the next step yet.
func (s *batchLoop) stop() (left int) {
	for c := range s.loop.clients.Values {
		if c.moving == immovable || !c.canEverMove() {
			c.markImmovable()
			c.closeWhenAnswered() // this client cannot move to the new process, and its requests would keep a shared connection from moving
			continue
		}
		s.tryToStop(c)
		if !c.hasOnlyBlocked() || c.moving == staying && time.Now().Before(s.deadline) {
			left++
		}
	}
	return left
}

// tryToStop suspends a client's requests if it can. A shared subscriber that pipelines SUBSCRIBE is never found
// between two requests, and would keep the connection of all others from moving. So it stops after its current one.
func (s *batchLoop) tryToStop(c *client) {
	switch {
	case c.moving != staying:
	case s.handover.canStop(c):
		c.stopToMove()
	case c.shared != nil:
		shared := c.shared
		shared.afterChange = func() {
			if shared.afterChange = nil; time.Now().Before(s.deadline) {
				s.tryToStop(c)
			}
		}
	}
}

// freeze suspends I/O on this loop's connections to the master, so that they can move to the new
// process with their clients during a reload. It returns the number of connections that could not be
// suspended yet.
func (s *batchLoop) freeze() (left int) {
	for c := range s.loop.clients.Values {
		if c.moving != stopped || !c.hasOnlyBlocked() {
			continue
		}
		nq := c.ownQueue()
		if s.frozen[c] = nq == nil || nq.freeze(c.pending); !s.frozen[c] {
			left++
		}
	}
	for pool := range s.loop.pools {
		for nq, role := range s.batch.linksOf(pool) {
			if _, packed := s.links[nq]; !packed && !s.packLink(nq, role) {
				left++
			}
		}
	}
	return left
}

// linksOf returns the node queues of a pool that have to move to the new process: the shared subscriber connection, and
// connections that cannot be reopened because the master no longer accepts their password.
func (b *clientBatch) linksOf(pool *queuePool) map[*nodeQueue]reload.LinkRole {
	links := map[*nodeQueue]reload.LinkRole{}
	if b.stale[pool.set.key.cred] && pool.set.sessions > 0 && pool.set.key.tracker == nil {
		links[pool.master], links[pool.dryRun] = reload.MasterLink, reload.DryRunLink
		for _, nq := range pool.idle {
			links[nq] = reload.IdleLink
		}
		maps.DeleteFunc(links, func(nq *nodeQueue, _ reload.LinkRole) bool { return nq == nil || nq.conn == nil })
	}
	if pool.broadcast.any() && !pool.set.key.cred.ByCertificate { // its clients have TLS and cannot move, nor can reload.Key tell their login from an empty password
		links[pool.broadcast.nq] = reload.BroadcastLink
	}
	return links
}

func (s *batchLoop) packLink(nq *nodeQueue, role reload.LinkRole) bool {
	state, fds := nq.share(0)
	if state == nil {
		return false
	}
	link := &reload.Link{Role: role, NodeQueue: state}
	if nq.broadcast != nil {
		link.Names = nq.broadcast.Names()
	}
	if s.links[nq] = nq.conn; nq.conn != nil {
		nq.conn.open = false // the connection is moving to the new process, so send nothing more on it
	}
	s.parcels = append(s.parcels, reload.Parcel{Message: reload.BatchItem{Set: s.describe(nq.set), Link: link}, FDs: fds})
	return true
}

// pack serializes this loop's suspended clients for their transfer to the new process during a reload.
// It returns the number of clients that could not be serialized yet and should be tried again.
func (s *batchLoop) pack() (left int) {
	for c, frozen := range s.frozen {
		if !frozen || c.moving != stopped || !c.canEverMove() {
			continue
		}
		if state, fds := c.pack(); state != nil {
			c.moving = offered
			s.parcels = append(s.parcels, reload.Parcel{Message: s.itemOf(c, state), FDs: fds})
		} else if time.Now().Before(s.deadline) {
			left++
		}
	}
	return left
}

func (s *batchLoop) itemOf(c *client, state *reload.Client) reload.BatchItem {
	m := &reload.Member{Client: state, Replay: c.tx.replay}
	state.SharedSubscriptions = [3][][]byte{} // the shared subscriptions are sent in m.Shared instead
	if r := c.redirection(); r != nil {
		m.Redirect, m.RedirectBroken = r.id, r.broken
	}
	for t, h := range c.shared.topics().All {
		m.Shared = append(m.Shared, reload.Shared{Set: s.describe(h.set), Kind: int(t.Kind), Name: []byte(t.Name)})
	}
	return reload.BatchItem{Set: s.describe(c.queues), Member: m}
}

func (s *batchLoop) describe(set *queueSet) reload.Set {
	if s.stripes[set] == 0 {
		s.stripes[set] = len(s.stripes) + 1
	}
	return reload.Set{Key: set.key.state(s.loop.engine), Place: reload.Place{Loop: s.index, Stripe: s.stripes[set]}}
}

// settle tells each event loop whether the new process has accepted this batch of clients. If moved is
// true, the loops close their copies of the connections. Otherwise they resume serving the clients.
func (b *clientBatch) settle(moved bool) {
	for l, share := range b.loops {
		if moved {
			l.io.Post(share.leave)
		} else {
			l.io.Post(share.resume)
		}
	}
}

func (s *batchLoop) leave() {
	for c := range s.loop.clients.Values {
		if c.moving == offered {
			c.movedAway()
		} else {
			c.markImmovable()
			c.closeWhenAnswered()
		}
	}
	for nq := range s.links {
		nq.disconnect(link.Dropped, "the connection has moved to the next process")
	}
}

func (s *batchLoop) resume() {
	s.deadline = time.Time{} // stop no more clients; see tryToStop
	s.loop.keepClients()
	for nq, qc := range s.links {
		if qc != nil && nq.conn == qc {
			qc.open = true
			qc.nc.Thaw()
			nq.sendHeld()
		}
	}
}
