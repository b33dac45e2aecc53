package engine

import (
	"net"

	"holdfast/backend/netio"
)

// Accept creates the session of a new client connection.
func (eng *Engine) Accept(conn *netio.Conn) netio.Session {
	l := eng.loopOf(conn.Loop())
	if why := eng.whyNotAccepted(conn); why != nil {
		eng.counters.rejected.Add(1)
		conn.Write(why)
		return nil
	}
	proxySession, admitted := eng.sessionFor(conn)
	if !admitted {
		conn.Write(errSessionEnded)
		return nil
	}
	eng.clients.Add(1)
	eng.counters.accepted.Add(1)
	c := newClient(l, conn, eng.clock.now())
	c.id = eng.nextID.Add(1)
	c.beginSession(tenure{eng.grantFor(conn), proxySession})
	c.access.certificateLogin = certificateLogin(c)
	l.memory.spend(clientOverhead + conn.TLSFootprint())
	l.clients.Put(c.id, c)
	eng.floating.Add(conn)
	c.leaving = eng.awaitsMove(c)
	l.stats.Connections++
	return c
}

// whyNotAccepted returns the error for a connection that is not accepted; nil when it is.
func (eng *Engine) whyNotAccepted(conn *netio.Conn) []byte {
	if limit := eng.settings.Current().ClientLimit; limit > 0 && eng.clients.Load() >= limit {
		return errMaxOpen
	}
	if eng.cfg.ProtectedMode && !eng.requiresLogin() {
		if a, ok := conn.RemoteAddr().(*net.TCPAddr); ok && !a.IP.IsLoopback() {
			return errProtected
		}
	}
	return nil
}
