package backend

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"holdfast/backend/internal/sock"
	"holdfast/backend/netio"
	"holdfast/backend/netio/resolver"
	"holdfast/conf"
)

// tlsContexts holds the TLS configurations built from the tls-* directives. They are replaced together
// when a directive changes; open connections keep the old configuration.
type tlsContexts struct {
	server *tls.Config // for the TLS listener; nil without one
	client *tls.Config // for connections to the master; nil means plain TCP

	inventory netio.TLSInventory
}

// loadGroupTLS loads tls-group-ca, if it is set.
func (p *ports) loadGroupTLS() (err error) {
	p.group, err = netio.NewGroupTLS(func() *conf.TLS {
		cfg := p.Config()
		return cfg.TLSNaming(cfg.ReplicaAnnounceIP)
	}, p.Log)
	return err
}

// loadTLS reads the certificates and keys that cfg names.
func (p *ports) loadTLS(cfg *conf.NodeConfig) (err error) {
	if p.group != nil && cfg.TLS.Outgoing {
		return errors.New("tls-replication cannot be combined with tls-group-ca")
	}
	s := tlsContexts{client: p.group.Links(), inventory: netio.TLSInventory{Group: p.group}}
	settings := func() *conf.TLS { return &cfg.TLS }
	if cfg.TLS.Port != 0 {
		s.server, err = s.inventory.Server(settings, cfg.TLS.Outgoing)
	}
	if err == nil && cfg.TLS.Outgoing {
		s.client, err = s.inventory.Client(settings)
	}
	if err == nil {
		p.useTLS(&s)
	}
	return err
}

// useTLS replaces the TLS configurations, and watches the files of the new ones.
func (p *ports) useTLS(s *tlsContexts) {
	if p.unwatchTLS != nil {
		p.unwatchTLS()
	}
	ctx, cancel := context.WithCancel(p.Tasks.Context())
	p.unwatchTLS = cancel
	p.tls.Store(s)
	p.Tasks.Go(func() { s.inventory.Watch(ctx) })
}

// certificates returns the inventory of the TLS configurations in use.
func (p *ports) certificates() *netio.TLSInventory {
	return &cmp.Or(p.tls.Load(), new(tlsContexts)).inventory
}

// reloadTLS reads the certificates and keys again if CONFIG SET has set any tls-* directive. This
// happens even if the value is unchanged, which is how a renewed certificate is put to use.
func (p *ports) reloadTLS(next *conf.NodeConfig, changed []string) error {
	i := slices.IndexFunc(changed, func(name string) bool { return strings.HasPrefix(name, "tls-") })
	if i < 0 {
		return nil
	}
	if err := p.loadTLS(next); err != nil {
		p.Log.Warn("Failed to configure TLS: " + err.Error())
		return &conf.SetError{Name: changed[i], Err: errTLS}
	}
	return nil
}

// masterSilence is the TCP user timeout of a replica in a group: if the master's host acknowledges no
// packet for this long, the replica reconnects. TCP doubles the pause between retransmissions, so
// after an outage the old connection could stay silent for as long as the outage lasted.
const masterSilence = 5 * time.Second

// dialMaster connects to a master: from bind-source-addr, and with TLS if tls-replication or tls-group-ca
// asks for it. A node that is shutting down does not connect again.
func (n *Node) dialMaster(ctx context.Context, addr string) (net.Conn, error) {
	if n.shutdown.attempt.Load() != nil || n.Tasks.Canceled() {
		return nil, errEnding
	}
	var d net.Dialer
	if n.SharedRole.Load().Managed {
		d.Control = netio.UserTimeout(masterSilence)
	}
	if from := n.Config().BindSourceAddr; from != "" {
		ip := net.ParseIP(from)
		if ip == nil {
			return nil, fmt.Errorf("bind-source-addr %s is not an IP address", from)
		}
		d.LocalAddr = &net.TCPAddr{IP: ip}
	}
	conn, err := resolver.Default.Dial(ctx, &d, addr)
	if err != nil {
		return nil, err
	}
	cfg := n.ports.tls.Load().client
	if cfg != nil {
		conn = &sock.Carrier{Conn: conn}
	}
	return resolver.Default.Secure(ctx, &d, conn, addr, cfg)
}

// controlTLS returns the TLS configuration for the control port. It is nil, for plain TCP, unless
// there is a tls-group-ca, or tls-replication is on and there is a certificate.
func (p *ports) controlTLS() *tls.Config {
	s := p.tls.Load()
	if s.client == nil || p.group != nil {
		return s.client
	}
	return s.server
}

func (p *ports) serverTLS() *tls.Config { return p.tls.Load().server }
