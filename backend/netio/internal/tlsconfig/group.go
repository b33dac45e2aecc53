package tlsconfig

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/groupca"
	"holdfast/conf"
)

// Group is what a component makes of tls-group-ca: the CA in use, and the certificate that it issues to itself.
// It is safe for concurrent use. A nil Group stands for a component without that directive.
type Group struct {
	settings func() *conf.TLS
	log      *slog.Logger
	tool     bool // no Inventory watches the file, and there are no links to lose
	plain    plainSockets
	ca       atomic.Pointer[groupca.CA]
	leaf     atomic.Pointer[x509.Certificate] // of cert

	reading sync.Mutex // held while the file is read
	state   string     // fingerprint of the file from which ca came

	issuing   sync.Mutex
	cert      *tls.Certificate
	issuedAt  time.Time // by the wall clock, as peers judge the certificate
	issuedFor string    // the CA, the names and the lifetime of cert

	noting       sync.Mutex
	applications map[string]Certificate // those that clients of tls-port have presented, by name
}

// NewGroup loads the CA file. It returns nil if none is configured. A nil log stands for a tool, which looks at
// the file at each handshake.
func NewGroup(settings func() *conf.TLS, log *slog.Logger) (*Group, error) {
	if settings().GroupCA == "" {
		return nil, nil
	}
	g := &Group{settings: settings, tool: log == nil, log: cmp.Or(log, slog.New(slog.DiscardHandler))}
	g.plain.missed = map[uint64]int{}
	g.applications = map[string]Certificate{}
	if err := g.Refresh(); err != nil {
		return nil, err
	}
	_, err := g.certificate()
	return g, err
}

// poll is a step of Inventory.Watch. To look at the file only for a new connection would not do: links last for
// months, and a component that missed the middle step of a rotation would refuse the last.
func (g *Group) poll() {
	if err := g.Refresh(); err != nil && news(fmt.Sprintf("%p", g), err) {
		g.log.Warn("Keeping the previous CA of the group: " + err.Error())
	}
	_, _ = g.certificate() // fails only if the CA is not valid, which Report and the handshakes tell
}

// Refresh ends plain links unless tls-group-optional is set, and loads the CA file if it has changed. After an
// error the previous CA stays in use.
func (g *Group) Refresh() error {
	if g == nil {
		return nil
	}
	if n, err := g.plain.endUnless(g.optional); err != nil && news("", err) {
		g.log.Warn("Cannot close the connections without TLS yet, although tls-group-optional is off: " + err.Error())
	} else if n > 0 {
		g.log.Info("Closed the connections without TLS, because tls-group-optional is off", "connections", n)
	}
	g.reading.Lock()
	defer g.reading.Unlock()
	file := g.settings().GroupCA
	state := stateOf(&conf.TLS{CACertFile: file})
	if state == g.state {
		return nil
	}
	next, err := groupca.Load(file, time.Now())
	if err != nil {
		return fmt.Errorf("cannot load tls-group-ca: %w", err)
	}
	if ca := g.ca.Load(); ca != nil && !g.tool && !ca.SharesWith(next) {
		return fmt.Errorf("tls-group-ca %s shares no CA with the file in use, and would cut this component off from its group: "+
			"restore the file, and change the CA with holdfast ca rotate", file)
	} else if ca != nil {
		g.log.Info("Reloaded the CA of the group for new connections", "file", file, "ca", next.Certificate().Subject.CommonName)
	}
	g.ca.Store(next)
	g.state = state
	return nil
}

// current returns the CA for a new connection.
func (g *Group) current() *groupca.CA {
	if g.tool {
		_ = g.Refresh() // the previous CA stays in use
	}
	return g.ca.Load()
}

func (g *Group) optional() bool { return g.settings().GroupOptional }

// certificate returns the certificate for a new connection. It issues one if a third of the lifetime has passed,
// the clock was set back, or the CA or a directive has changed. Open connections outlive their certificates.
func (g *Group) certificate() (*tls.Certificate, error) {
	ca, t := g.current(), g.settings()
	lifetime := cmp.Or(t.GroupLifetime, 24*time.Hour) // a tool names only the file
	wanted := fmt.Sprintf("%p %v %v", ca, t.GroupNames, lifetime)
	g.issuing.Lock()
	defer g.issuing.Unlock()
	now := time.Now().Round(0)
	if age := now.Sub(g.issuedAt); wanted == g.issuedFor && age >= 0 && age < lifetime/3 {
		return g.cert, nil
	}
	cert, err := ca.Component(slices.Concat(machineNames(), t.GroupNames), lifetime, now)
	if err != nil {
		return nil, fmt.Errorf("cannot issue a certificate from tls-group-ca: %w", err)
	}
	g.cert, g.issuedAt, g.issuedFor = &cert, now, wanted
	g.leaf.Store(cert.Leaf)
	return g.cert, nil
}

// machineNames returns the names and addresses of this machine, as far as they can be found.
func machineNames() []string {
	names := []string{"localhost", "127.0.0.1", "::1"}
	if host, _ := os.Hostname(); conf.IsHost(host) {
		names = append(names, host)
	}
	addrs, _ := conf.MachineAddrs()
	for _, a := range addrs {
		if network, ok := a.(*net.IPNet); ok {
			names = append(names, network.IP.String())
		}
	}
	return names
}

// Links returns the configuration for both ends of a link between components. Each end requires a component's
// certificate of the other, whatever its host name. No session is resumed, so every connection is checked in full.
func (g *Group) Links() *tls.Config {
	if g == nil {
		return nil
	}
	return &tls.Config{
		GetCertificate:       func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return g.certificate() },
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return g.certificate() },
		ClientAuth:           tls.RequireAnyClientCert, InsecureSkipVerify: true, // VerifyConnection checks instead
		VerifyConnection:       func(s tls.ConnectionState) error { return g.current().Verify(s.PeerCertificates, time.Now()) },
		SessionTicketsDisabled: true, ClientSessionCache: policy{g}, MinVersion: tls.VersionTLS13,
	}
}

// complete adds the component's certificate and the group's CA to a configuration that has no certificate.
func (g *Group) complete(cfg *tls.Config) (*tls.Config, error) {
	if len(cfg.Certificates) > 0 {
		return cfg, nil
	}
	cert, err := g.certificate()
	if err != nil {
		return nil, err
	}
	cfg = cfg.Clone()
	cfg.VerifyConnection = g.noteApplication
	cfg.Certificates, cfg.ClientCAs = []tls.Certificate{*cert}, cmp.Or(cfg.ClientCAs, x509.NewCertPool()).Clone()
	for _, c := range g.current().Trusted() {
		cfg.ClientCAs.AddCert(c)
	}
	return cfg, nil
}
