package engine

import (
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/netio"
	"holdfast/proxy/internal/link"
	"holdfast/proxy/internal/proxysession"
	"holdfast/proxy/internal/reload"
)

// The proxy's balanced session fences requests as a grant does (floating_fence.go): it is part of the sessionKey of
// each client that may leave for another proxy, their links to a master name it, and they are closed when it ends. The
// proxy also notices that end by itself, and then sends nothing more for them.

var errSessionEnded = appendError("UNAVAILABLE the proxy was frozen or cut off while this connection was opened: connect again")

// Sessions returns the proxy's sessions, for the process to run.
func (eng *Engine) Sessions() *proxysession.Sessions { return eng.sessions }

// mayLeave reports whether the client of conn belongs to the balanced session.
func (eng *Engine) mayLeave(conn *netio.Conn) bool {
	return eng.sessions.Scope.Includes(conn, eng.floating.Has(conn))
}

// sessionFor returns the balanced session of a new client, or "" if the client has nowhere else to go.
func (eng *Engine) sessionFor(conn *netio.Conn) (id string, admitted bool) {
	if !eng.mayLeave(conn) {
		return "", true
	}
	return eng.sessions.Admit(func() time.Time { return openedAt(conn) })
}

// Visit implements proxysession.Loops.
func (eng *Engine) Visit() bool { return eng.sumLoops(func(l *loop) int { return l.dedicated }) > 0 }

// CloseEnded implements proxysession.Loops.
func (eng *Engine) CloseEnded() { eng.eachLoop((*loop).closeEnded) }

func (l *loop) closeEnded() {
	current := l.engine.sessions.BalancedID()
	for c := range l.clients.Values {
		if c.queues.key.predates(current) {
			c.conn.Close()
		}
	}
	for p := range l.pools {
		for _, nq := range p.queues() {
			if p.set.key.predates(current) || nq.conn != nil && nq.conn.namesWrongSession() {
				nq.disconnect(link.Dropped, "the proxy's session has changed")
			}
		}
	}
}

// namesWrongSession reports whether a new link for the same clients would name another session. That happens when the
// master begins to take heartbeats, and when the balanced session wakes or becomes dormant.
func (qc *queueConn) namesWrongSession() bool {
	nq, clients := qc.nodeQueue, qc.nodeQueue.set.key.proxySession
	takesSession := nq.leadsToMaster() && qc.release050 && qc.link.Numbered()
	if clients == "" || !takesSession {
		return false
	}
	right := nq.loop.engine.sessions.ForLink(clients).ID
	return right != "" && right != qc.proxySession
}

func (t tenure) predates(session string) bool {
	return t.proxySession != "" && t.proxySession != session
}

// checkEnded reports whether the session of the set's clients has ended, and has them closed if so.
func (s *queueSet) checkEnded() bool {
	l := s.loop
	if s.key.proxySession == "" || !s.key.predates(l.engine.sessions.BalancedID()) {
		return false
	}
	l.arm(&l.endedTimer, 0, l.closeEnded)
	return true
}

// openedAt returns when the client of a new connection could first send a request. That is the zero time if the kernel
// had to repeat its part of the handshake: the client has then been connected for an unknown time.
func openedAt(conn *netio.Conn) time.Time {
	if began := conn.HandshakeBegan(); !began.IsZero() {
		return began
	}
	now := time.Now()
	info, err := unix.GetsockoptTCPInfo(conn.Fd(), unix.IPPROTO_TCP, unix.TCP_INFO)
	switch {
	case err != nil: // a Unix socket
		return now
	case info.Total_retrans > 0:
		return time.Time{}
	}
	return now.Add(-time.Duration(info.Last_data_sent) * time.Millisecond) // counts from the handshake until data is sent
}

// protectInherited completes the state of a client from the previous process, which may not have protected it.
func (eng *Engine) protectInherited(conn *netio.Conn, s *reload.Client) {
	if s.ProxySession == "" && eng.mayLeave(conn) {
		s.ProxySession = eng.sessions.BalancedID()
	}
}

// inheritSession returns the session of a sessionKey from the previous process, whose load-balanced may have differed.
// With RemoteClients, a protected local client stays protected, because it may share a hub with remote ones.
func (eng *Engine) inheritSession(id string) string {
	switch scope := eng.sessions.Scope; {
	case scope == proxysession.NoClients:
		return ""
	case scope == proxysession.AllClients && id == "":
		return eng.sessions.BalancedID()
	}
	return id
}

// lacksSession reports whether a link from the previous process has not named the session that a new link would, whose
// clients have the given one.
func (eng *Engine) lacksSession(link *reload.Connection, clients string) bool {
	named := eng.sessions.ForLink(clients)
	return link != nil && link.Link != "" && named.Args(link.Hello) != nil && link.ProxySession != named.ID
}

// noteSession records the session that the link has named, and starts the heartbeats if it can wait for a job.
func (qc *queueConn) noteSession(id string) {
	qc.proxySession = id
	if qc.release050 && qc.nodeQueue.dedicated {
		qc.nodeQueue.loop.engine.sessions.Want()
	}
}
