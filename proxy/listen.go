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

// loadTLS reads the certificates for the listener, and for connections to nodes and sentinels.
func (p *Proxy) loadTLS() (err error) {
	p.tls.Store(p.cfg.TLSNaming())
	settings := p.tls.Load
	if p.certificates.Group, err = netio.NewGroupTLS(settings, p.log); err != nil {
		return err
	}
	p.nodes.TLS = p.certificates.Group.Links()
	if p.cfg.TLS.Port != 0 {
		if p.serverTLS, err = p.certificates.Server(settings, false); err != nil {
			return err
		}
	}
	if p.cfg.TLS.Outgoing {
		p.nodes.TLS, err = p.certificates.Client(settings)
	}
	return err
}

// RequireTLS turns tls-group-optional off. Unlike a reload, it keeps the clients that use TLS connected.
func (p *Proxy) RequireTLS() {
	strict := *p.tls.Load()
	strict.GroupOptional = false
	p.tls.Store(&strict)
	p.log.Info("The proxy no longer connects to nodes and sentinels without TLS")
}

// listenerTLS is the configuration for clients of tls-port.
func (p *Proxy) listenerTLS() *tls.Config { return p.serverTLS }
