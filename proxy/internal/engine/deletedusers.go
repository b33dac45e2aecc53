package engine

import (
	"slices"

	"holdfast/backend/acl"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/login"
)

// A node closes the connections of a user that is deleted, but those are the proxy's. The proxy closes the user's
// clients as follows:
//
//  1. While a user has clients, the proxy stays connected to the master as that user, so it notices the deletion.
//  2. If the master then refuses the login, the clients are closed (queueConn.loginFailed).
//  3. The user may have been created again. So each new connection asks a group's node for the user's generation,
//     before it carries a request. Clients that have logged in to an earlier generation are closed.
//  4. Other servers have no generations: see deletedusers_plain.go.

// generation tells users with the same name apart (protocol.UserArgs). It is 0 if unknown.
type generation uint64

// hasDeletableUser reports whether the set logs in as a client's user that ACL DELUSER can remove.
func (s *queueSet) hasDeletableUser() bool {
	return s.key.cred.UserName() != acl.DefaultName && s.key.cred != s.loop.engine.own
}

// watchesUser reports whether rule 1 needs a connection for nq.
func (nq *nodeQueue) watchesUser() bool {
	set, eng := nq.set, nq.loop.engine
	switch {
	case nq != nq.pool.master || set.sessions == 0 || !set.hasDeletableUser() || nq.shard != nq.loop.anyShard() || !nq.shard.serves:
		return false
	case set.key.tracker != nil || set.key.stripe >= max(1, eng.cfg.SharedConnections): // a tracker or a hub has its own
		return false
	case set.key.stripe < 0 && eng.reload.adopting.Load(): // the connection may be on its way from the previous process
		return false
	}
	return nq.login.MayTry(eng.clock.now())
}

// watchUser applies rule 1 to a set that a session has joined. from is the session's previous set, or nil.
func (s *queueSet) watchUser(from *queueSet) {
	if !s.hasDeletableUser() {
		return
	}
	if from != nil && from.key.cred.User == s.key.cred.User {
		s.unchecked = s.unchecked || from.unchecked || from.generation != s.generation
	}
	if s.sessions == 1 { // no client is left from before a connection was lost
		for _, p := range s.pools {
			p.master.login.Cut(login.Deletions{})
		}
	}
	if nq := s.to(s.loop.anyShard()).master; nq.conn == nil && nq.watchesUser() {
		nq.settleSoon()
	}
}

// userMayBeDeleted reports whether a refused login points to a deletion rather than to an old password: the same
// process has closed the previous connection, or the set's first one (rule 1) has come too late, as after a reload.
func (nq *nodeQueue) userMayBeDeleted(refusedBy nodeProcess) bool {
	hasLoggedIn := func(p *queuePool) bool { return p.master.wasOpen || p.master.ready() }
	isFirst := nq == nq.pool.master && !slices.ContainsFunc(nq.set.pools, hasLoggedIn)
	return nq.set.hasDeletableUser() && (isFirst || nq.cutBy.mayBe(refusedBy))
}

// askGeneration adds the handshake step for rule 3.
func (h *handshake) askGeneration(qc *queueConn) {
	if qc.nodeQueue.set.hasDeletableUser() && qc.hello.Can(protocol.CapUser) {
		h.add(func(qc *queueConn, v resp.Value) string {
			qc.handshake.generation = generation(v.Int)
			return ""
		}, protocol.UserArgs()...)
	}
}

// compareGenerations applies rule 3 when a connection has opened. A replica may lag, so only the master's
// generation is recorded. A failover opens a connection for each user, so the clients are visited only if need be.
func (qc *queueConn) compareGenerations() {
	nq, now := qc.nodeQueue, qc.handshake.generation
	set := nq.set
	if !set.hasDeletableUser() || nq != nq.pool.master && now <= set.generation || now == set.generation && !set.unchecked {
		return
	}
	if nq.leadsToMaster() {
		set.generation, set.unchecked = now, false
	}
	for c := range nq.loop.clients.Values {
		switch {
		case c.queues.key.cred.User != set.key.cred.User:
		case c.generation != 0 && c.generation < now:
			nq.loop.closeDeleted(c)
		case nq.leadsToMaster():
			c.generation = now
		}
	}
}

// loginGeneration returns the generation for a client that has just logged in and joined the set. Without a
// connection to the master it is unknown until watchUser has opened one.
func (s *queueSet) loginGeneration() generation {
	if s.to(s.loop.anyShard()).master.ready() {
		return s.generation
	}
	s.unchecked = true
	return 0
}

// adoptGeneration applies rule 3 to a client that has arrived from the previous process with generation had.
func (s *queueSet) adoptGeneration(c *client, had generation) {
	switch c.generation = had; {
	case had == 0:
		c.generation = s.loginGeneration()
	case had < s.generation:
		c.leaving = true
		s.loop.io.Post(c.conn.Close) // after the rest of its state has been adopted
	default:
		s.generation, s.unchecked = had, true
	}
}

// closeDeleted closes a client whose user has been deleted. As in Redis, its waiting requests are not executed.
func (l *loop) closeDeleted(c *client) {
	if c.router.isBusy() {
		c.router.close()
	} else if nq := c.current; nq != nil {
		nq.fifo.forgetClient(c)
	}
	c.closeUnanswered()
}
