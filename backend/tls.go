package backend

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"holdfast/backend/netio"
	"holdfast/conf"
)

// tlsContexts are the TLS configurations that the tls-* directives make. They are replaced as a whole
// when a directive changes; open connections keep theirs.
type tlsContexts struct {
	server *tls.Config // for the TLS listener; nil without one
	client *tls.Config // for connections to the master; nil: plain TCP
}

// loadTLS reads the certificates and keys that cfg names.
func (p *ports) loadTLS(cfg *conf.NodeConfig) error {
	var s tlsContexts
	var err error
	if cfg.TLS.Port != 0 {
		s.server, err = netio.ServerTLS(&cfg.TLS)
	}
	if err == nil && cfg.TLS.Outgoing {
		s.client, err = netio.ClientTLS(&cfg.TLS)
	}
	if err == nil {
		p.tls.Store(&s)
	}
	return err
}

// reloadTLS is loadTLS for CONFIG SET. Setting a file name to its present value reads the file
// again, which is how a renewed certificate is put to use.
func (n *Node) reloadTLS(next *conf.NodeConfig, changed []string) error {
	i := slices.IndexFunc(changed, func(name string) bool { return strings.HasPrefix(name, "tls-") })
	if i < 0 {
		return nil
	}
	if err := n.ports.loadTLS(next); err != nil {
		n.log.Warn("Failed to configure TLS: " + err.Error())
		return &conf.SetError{Name: changed[i], Err: errTLS}
	}
	return nil
}

// masterSilence is how long the machine of a group's master may acknowledge no packet before its replica
// connects again. TCP doubles the pause between retransmissions, so the old connection could stay silent
// for as long again after the network has recovered.
const masterSilence = 5 * time.Second

// dialMaster connects to a master: from bind-source-addr, and with TLS if tls-replication asks for
// it. A node that is shutting down does not connect again.
func (n *Node) dialMaster(ctx context.Context, addr string) (net.Conn, error) {
	if n.shutdown.attempt.Load() != nil || n.life.ctx.Err() != nil {
		return nil, errEnding
	}
	var d net.Dialer
	if n.roleSnapshot.Load().managed {
		d.Control = netio.UserTimeout(masterSilence)
	}
	if from := n.cfg().BindSourceAddr; from != "" {
		ip := net.ParseIP(from)
		if ip == nil {
			return nil, fmt.Errorf("bind-source-addr %s is no address", from)
		}
		d.LocalAddr = &net.TCPAddr{IP: ip}
	}
	conn, err := d.DialContext(ctx, "tcp", addr)
	if s := n.ports.tls.Load(); err == nil && s.client != nil {
		secret := tls.Client(conn, s.client)
		if err = secret.HandshakeContext(ctx); err != nil {
			conn.Close()
		}
		return secret, err
	}
	return conn, err
}

// controlTLS returns the TLS configuration for the control port. It is nil, for plain TCP, unless
// tls-replication says that the parts of the group use TLS and there is a certificate.
func (p *ports) controlTLS() *tls.Config {
	s := p.tls.Load()
	if s.client == nil {
		return nil
	}
	return s.server
}

func (p *ports) serverTLS() *tls.Config { return p.tls.Load().server }
