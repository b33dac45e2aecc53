package engine

import (
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/netio"
	"holdfast/proxy/internal/link"
	"holdfast/proxy/internal/proxysession"
	"holdfast/proxy/internal/reload"
)

// With load-balanced, the proxy's session fences requests as a grant does (floating_fence.go): it is part of each
// client's sessionKey, each link to a master names it, and its clients are closed when it ends. The proxy also notices
// that end by itself, and then sends nothing more for them.

var errSessionEnded = appendError("UNAVAILABLE the proxy was frozen or cut off while this connection was opened: connect again")

// Sessions returns the keeper of the proxy's session, for the process to run.
func (eng *Engine) Sessions() *proxysession.Keeper { return eng.sessions }

// Visit implements proxysession.Loops.
func (eng *Engine) Visit() bool { return eng.sumLoops(func(l *loop) int { return l.dedicated }) > 0 }

// CloseEnded implements proxysession.Loops.
func (eng *Engine) CloseEnded() { eng.eachLoop((*loop).closeEnded) }

func (l *loop) closeEnded() {
	current := l.engine.sessions.Current().ID
	for c := range l.clients.Values {
		if c.queues.key.predates(current) {
			c.conn.Close()
		}
	}
	for p := range l.pools {
		named := l.engine.sessions.ForLink(p.set.key.proxySession).ID != ""
		for _, nq := range p.queues() {
			qc := nq.conn
			if p.set.key.predates(current) || named && qc != nil && nq.leadsToMaster() && qc.release050 && qc.link.Numbered() && qc.proxySession == "" {
				nq.disconnect(link.Dropped, "the proxy's session has changed")
			}
		}
	}
}

func (t tenure) predates(session string) bool {
	return t.proxySession != "" && t.proxySession != session
}

// checkEnded reports whether the session of the set's clients has ended, and has them closed if so.
func (s *queueSet) checkEnded() bool {
	l := s.loop
	if s.key.proxySession == "" || !s.key.predates(l.engine.sessions.Current().ID) {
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

// inheritSession returns the session of a client from the previous process, whose load-balanced may have differed.
func (eng *Engine) inheritSession(id string) string {
	switch {
	case !eng.cfg.LoadBalanced:
		return ""
	case id == "":
		return eng.sessions.Current().ID
	}
	return id
}

// lacksSession reports whether a link from the previous process has not named the session that a new link would, whose
// clients have the given one.
func (eng *Engine) lacksSession(link *reload.Connection, clients string) bool {
	named := eng.sessions.ForLink(eng.inheritSession(clients))
	return link != nil && link.Link != "" && named.Args(link.Hello) != nil && link.ProxySession != named.ID
}

// noteSession records the session that the link has named, and starts the heartbeats if it can wait for a job.
func (qc *queueConn) noteSession(id string) {
	if qc.proxySession = id; qc.release050 && qc.nodeQueue.dedicated {
		qc.nodeQueue.loop.engine.sessions.Want()
	}
}
