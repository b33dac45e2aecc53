package engine

import (
	"cmp"
	"time"

	"holdfast/backend/netio"
	"holdfast/backend/protocol"
	"holdfast/proxy/internal/floating"
	"holdfast/proxy/internal/reload"
)

// A request that came in at the floating address takes effect before the next holder answers its first request, or
// never. The master ensures that (protocol.Fence), if every proxy keeps these rules:
//
//  1. A client's grant is part of its sessionKey, so all requests on a link have the same grant, or none.
//  2. Each link to a master names its grant before it carries a request (handshake.numberRequests).
//  3. A holder answers nothing before a master has admitted its grant, not even from a replica.
//  4. The clients of a refused grant are closed, which drops their requests.

// Grants returns the grants that new clients get, for the floating.Keeper to update.
func (eng *Engine) Grants() *floating.Grants { return &eng.grants }

// grantFor returns the grant of a new client. It is zero at the machine's own addresses.
func (eng *Engine) grantFor(conn *netio.Conn) protocol.Grant {
	if !eng.floating.Has(conn) {
		return protocol.Grant{}
	}
	return eng.grants.At(cmp.Or(conn.HandshakeBegan(), time.Now()))
}

// inheritGrant completes the state of a client from the previous process. One of 0.3.0 has given it no grant.
func (eng *Engine) inheritGrant(conn *netio.Conn, s *reload.Client) {
	if s.Grant == (protocol.Grant{}) {
		s.Grant = eng.grantFor(conn)
	} else if s.Authenticated {
		eng.grants.NoteAdmission(s.Grant)
	}
}

// lacksGrant reports whether a link from the previous process breaks rule 2, and so has to be replaced.
func (s *queueSet) lacksGrant(link *reload.Connection) bool {
	return !link.Granted && s.key.grant.Args(link.Hello) != nil
}

// awaitsFence applies rule 3 to a new client. If the client has to wait, handled tells that its request has failed
// after hold-timeout.
func (s *queueSet) awaitsFence(c *client) (waits, handled bool) {
	l, grant := s.loop, s.key.grant
	if grant == (protocol.Grant{}) || l.engine.grants.IsAdmitted(grant) {
		return false, false
	}
	master := l.queueSetFor(sessionKey{Selection: defaults, cred: l.engine.own, tenure: s.key.tenure}).anyMaster()
	switch unanswered := c.access.queryUnanswered && c.access.fenceUnanswered; {
	case unanswered && !master.login.MayTry(l.engine.clock.now()): // the proxy's login was refused; the client's takes the grant to the master
		return false, false
	case unanswered:
		c.access.fenceUnanswered = false
		return true, c.replyUnavailable(master)
	case c.pending == 0:
		c.ask(master, false, func(reply []byte) {
			if c.access.fenceUnanswered = reply == nil; reply != nil {
				l.engine.grants.NoteAdmission(grant)
			}
		}, protocol.EpochArgs()...)
	}
	return true, false
}

// closeFenced applies rule 4. The clients of a stopping holder have no requests, and stay until the next holder can
// take them.
func (s *queueSet) closeFenced() {
	eng := s.loop.engine
	eng.grants.NoteRefusal(s.key.grant)
	for c := range s.loop.clients.Values {
		if c.queues.key.grant == s.key.grant && !eng.awaitsMove(c) {
			c.conn.Close()
		}
	}
}
