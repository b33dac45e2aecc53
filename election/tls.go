package election

import (
	"crypto/tls"
	"net"
	"reflect"

	"holdfast/backend/client"
	"holdfast/backend/netio"
	"holdfast/conf"
	"holdfast/election/internal/consensus"
)

// tlsContexts are made from the tls-* directives.
type tlsContexts struct {
	inward  *tls.Config // for the listener on tls-port; nil without one
	outward *tls.Config // for connections to nodes and other sentinels; nil means plain TCP
	raft    *consensus.TLS
	group   *netio.GroupTLS // nil without tls-group-ca

	inventory netio.TLSInventory
}

// loadTLS loads the configured certificates and keys. Later configuration changes apply to new connections.
func (s *Sentinel) loadTLS() (err error) {
	now := func() *conf.TLS { return &s.settings.Config().TLS }
	s.tls.group, err = netio.NewGroupTLS(func() *conf.TLS {
		cfg := s.settings.Config()
		host, _, _ := net.SplitHostPort(cfg.Raft.Advertise)
		return cfg.TLSNaming(cfg.AnnounceIP, host)
	}, s.log)
	if err != nil {
		return err
	}
	s.tls.inventory.Group = s.tls.group
	if links := s.tls.group.Links(); links != nil {
		s.tls.outward, s.tls.raft = links, &consensus.TLS{Inward: links, Outward: links}
	}
	if s.cfg.TLS.Port != 0 {
		if s.tls.inward, err = s.tls.inventory.Server(now, s.cfg.TLS.Outgoing); err != nil {
			return err
		}
	}
	if s.cfg.TLS.Outgoing {
		if s.tls.outward, err = s.tls.inventory.Client(now); err != nil {
			return err
		}
	}
	if raftFollowsTLS(s.cfg) {
		s.tls.raft = &consensus.TLS{Inward: s.tls.inward, Outward: s.tls.outward, Implied: true}
	}
	if s.cfg.Raft.TLS == "optional" || s.cfg.Raft.TLS == "yes" {
		s.tls.raft, err = raftTLS(&s.tls.inventory, now, s.cfg.Raft.TLS == "optional")
	}
	return err
}

// raftFollowsTLS reports whether the raft port takes over the TLS with which the sentinels reach each other's client
// ports. That includes tls-auth-clients, so certificates that work there work on the raft port too.
func raftFollowsTLS(cfg *conf.SentinelConfig) bool {
	return cfg.Raft.TLS == "auto" && cfg.TLS.Outgoing && cfg.TLS.Port != 0
}

// raftNeedsCertificate reports whether TLS authenticates the callers of the raft port. The TLS of the client port does
// not, because it also accepts the certificates of applications.
func raftNeedsCertificate(cfg *conf.SentinelConfig) bool {
	if cfg.TLS.GroupCA != "" {
		return !cfg.TLS.GroupOptional
	}
	return cfg.Raft.TLS == "yes"
}

// mayLoadTLS returns an error if the certificates and keys of the proposed configuration, next, cannot
// be loaded.
func (s *Sentinel) mayLoadTLS(next *conf.SentinelConfig) error {
	if reflect.DeepEqual(next.TLS, s.settings.Config().TLS) {
		return nil
	}
	trial := &Sentinel{cfg: next, settings: conf.Of(*next)}
	return trial.loadTLS()
}

// raftTLS returns the TLS configuration for an explicit raft.tls. Each side checks the other's certificate
// regardless of tls-auth-clients, because the raft port may have no password.
func raftTLS(v *netio.TLSInventory, now func() *conf.TLS, optional bool) (*consensus.TLS, error) {
	strict := func() *conf.TLS {
		t := *now()
		t.AuthClients = "yes"
		return &t
	}
	inward, err := v.Server(strict, true)
	if err != nil {
		return nil, err
	}
	outward, err := v.Client(strict)
	return &consensus.TLS{Inward: inward, Outward: outward, Optional: optional}, err
}

// nodeOptions returns the options for connections to nodes. They contain no credentials, because the
// probe authenticates after it has connected.
func (s *Sentinel) nodeOptions() client.Options {
	return client.Options{TLS: s.tls.outward, SmallPackets: true}
}
