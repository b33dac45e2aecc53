package proxy

import (
	"crypto/tls"
	"net"

	"holdfast/backend/netio"
	"holdfast/conf"
)

func listenAddrs(cfg *conf.ProxyConfig) []string {
	var all []string
	for _, bind := range cfg.BindAddrs() {
		if bind.Optional && !canListen(bind.Join(0)) {
			continue
		}
		if cfg.Port != 0 {
			all = append(all, "tcp://"+bind.Join(cfg.Port))
		}
		if cfg.TLS.Port != 0 {
			all = append(all, "tls://"+bind.Join(cfg.TLS.Port))
		}
	}
	if cfg.UnixSocket != "" {
		all = append(all, "unix://"+cfg.UnixSocket)
	}
	return all
}

// canListen reports whether this machine has the address.
func canListen(addr string) bool {
	ln, err := net.Listen("tcp", addr)
	if err != nil {
		return false
	}
	ln.Close()
	return true
}

// accept creates the session of a new client connection.
func (p *Proxy) accept(conn *netio.Conn) netio.Session {
	l := p.loopOf(conn)
	if why := p.whyNotAccepted(conn); why != nil {
		p.counters.rejected.Add(1)
		conn.Write(why)
		return nil
	}
	p.clients.Add(1)
	p.counters.accepted.Add(1)
	c := newClient(l, conn, p.clock.now())
	c.id = p.nextID.Add(1)
	c.beginSession()
	l.memory.spend(clientOverhead + conn.TLSFootprint())
	l.clients[c.id] = c
	l.stats.connections++
	return c
}

// whyNotAccepted returns the error for a connection that is not accepted; nil when it is.
func (p *Proxy) whyNotAccepted(conn *netio.Conn) []byte {
	if limit := p.settings.current().maxClients; limit > 0 && p.clients.Load() >= limit {
		return errMaxOpen
	}
	if p.cfg.ProtectedMode && !p.requiresLogin() {
		if a, ok := conn.RemoteAddr().(*net.TCPAddr); ok && !a.IP.IsLoopback() {
			return errProtected
		}
	}
	return nil
}

// loadTLS reads the certificates for the listener, and for connections to nodes and sentinels.
func (p *Proxy) loadTLS() (err error) {
	if p.cfg.TLS.Port != 0 {
		if p.serverTLS, err = netio.ServerTLS(&p.cfg.TLS); err != nil {
			return err
		}
	}
	if p.cfg.TLS.Outgoing {
		p.clientTLS, err = netio.ClientTLS(&p.cfg.TLS)
	}
	return err
}

// listenerTLS is the configuration for clients of tls-port.
func (p *Proxy) listenerTLS() *tls.Config { return p.serverTLS }
