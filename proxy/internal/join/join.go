// Package join gets and renews the certificate of a proxy that joins its group with a token.
//
// The proxy stays connected to one sentinel, and asks it every second whether the CAs or the sentinels have changed.
// It thus follows a rotation as promptly as a component that watches the CA's file, and learns of a revocation.
package join

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/groupca"
	"holdfast/backend/protocol"
	"holdfast/conf"
	"holdfast/proxy/internal/address"
)

const (
	askEvery  = time.Second
	dialWait  = 3 * time.Second
	replyWait = 7 * time.Second // a sentinel may wait five seconds for a leader

	dirAdvice = "set dir to a directory in which the proxy can keep its key"
)

// refusal is a sentinel's final word on a token.
type refusal string

func (r refusal) Error() string { return string(r) }

var errOtherCA = errors.New("it has another CA, so the token is of another group, or of a CA that has been retired: make a new one with holdfast token create")

// Member is a proxy's membership of its group.
type Member struct {
	token     protocol.JoinToken
	file      string
	addresses address.Map
	log       *slog.Logger
	identity  atomic.Pointer[identity]

	// Only Open, and then Run, use these.
	sentinel *client.Conn // nil while there is no connection
	issuedAt time.Time    // by this host's wall clock, which also runs while it sleeps; zero for a stored certificate
	unsaved  bool         // the file is out of date
}

// Open joins the group with cfg.Join, and completes cfg with the group, its sentinels and the proxy's login. A proxy
// that has joined before also starts while no sentinel answers.
func Open(cfg *conf.ProxyConfig, log *slog.Logger) (*Member, error) {
	token, err := protocol.ParseJoinToken(cfg.Join)
	if err != nil {
		return nil, err
	}
	dir, err := conf.PrepareDir(cmp.Or(cfg.Dir, "."))
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, dirAdvice)
	}
	m := &Member{token: token, file: filepath.Join(dir, fileName), addresses: address.NewMap(cfg.ClusterAddressMap), log: log}
	stored, err := loadIdentity(m.file)
	if err != nil {
		return nil, err
	}
	m.identity.Store(stored)
	defer m.disconnect()
	switch err := m.connect(context.Background()); {
	case err == nil:
		log.Info("Joined the group with a token", "group", token.Group, "token", protocol.TokenName(token.ID), "file", m.file)
	case !stored.isFor(token), errors.As(err, new(refusal)), errors.Is(err, errOtherCA):
		return nil, err
	}
	cfg.Group, cfg.Sentinels, cfg.SentinelKind = token.Group, m.sentinels(), "holdfast"
	cfg.AuthUser, cfg.AuthPass = protocol.TokenUser, groupca.Fingerprint(stored.cert.Leaf)
	cfg.SentinelUser, cfg.SentinelPass = "", ""
	return m, nil
}

// sentinels returns the addresses to dial.
func (m *Member) sentinels() []string {
	if id := m.identity.Load(); id.isFor(m.token) {
		return m.addresses.Each(id.Sentinels)
	}
	return m.addresses.Each(m.token.Sentinels)
}

// TLS returns the configuration for connections to nodes and sentinels. It follows renewals.
func (m *Member) TLS() *tls.Config {
	return &tls.Config{
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &m.identity.Load().cert, nil },
		InsecureSkipVerify:   true, VerifyConnection: m.verify, MinVersion: tls.VersionTLS13,
	}
}

// verify accepts only a component of the group. Before the proxy has joined, it trusts that certificate in the peer's
// chain which has the token's fingerprint.
func (m *Member) verify(s tls.ConnectionState) error {
	id := m.identity.Load()
	trusted := id.trusted
	if !id.isFor(m.token) {
		trusted = slices.DeleteFunc(slices.Clone(s.PeerCertificates), func(c *x509.Certificate) bool { return groupca.Fingerprint(c) != m.token.CA })
	}
	err := groupca.VerifyComponent(trusted, s.PeerCertificates, time.Now())
	if errors.As(err, new(x509.UnknownAuthorityError)) {
		return errOtherCA
	}
	return err
}

// Run keeps the certificate current. It returns nil when ctx ends, or else why the group has expelled the proxy.
func (m *Member) Run(ctx context.Context) error {
	defer m.disconnect()
	var warned time.Time
	for {
		var err error
		if m.sentinel == nil || m.ask(ctx) != nil {
			err = m.connect(ctx)
		}
		if errors.As(err, new(refusal)) {
			return err
		}
		if err != nil && ctx.Err() == nil && time.Since(warned) > time.Minute {
			warned = time.Now()
			m.log.Warn("Cannot renew the proxy's certificate: "+err.Error(), "expires", m.identity.Load().cert.Leaf.NotAfter.Format(time.RFC3339))
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(askEvery):
		}
	}
}

// connect dials all sentinels at once, so that a dead one causes no delay, and keeps the first that admits the proxy.
func (m *Member) connect(ctx context.Context) error {
	m.disconnect()
	ctx, settle := context.WithCancel(ctx)
	defer settle()
	secure := m.TLS()
	secure.NextProtos = []string{groupca.JoinProtocol}
	var (
		dials    sync.WaitGroup
		turn     sync.Mutex
		failures = errors.New("no sentinel admits the proxy")
	)
	for _, addr := range m.sentinels() {
		dials.Go(func() {
			dialing, cancel := context.WithTimeout(ctx, dialWait)
			defer cancel()
			c, err := client.Dial(dialing, addr, client.Options{TLS: secure, Timeout: replyWait})
			turn.Lock()
			defer turn.Unlock()
			if ctx.Err() != nil {
				if err == nil {
					c.Close()
				}
				return
			}
			if err == nil {
				m.sentinel = c
				err = m.ask(ctx)
			}
			switch {
			case err == nil, errors.As(err, new(refusal)):
				failures = err
				settle()
			case errors.Is(err, errOtherCA):
				failures = fmt.Errorf("sentinel %s: %w", addr, errOtherCA) // this says more than all other failures
			case !errors.Is(failures, errOtherCA):
				failures = fmt.Errorf("%w; %s: %w", failures, addr, err)
			}
		})
	}
	dials.Wait()
	return failures
}

func (m *Member) disconnect() {
	if m.sentinel != nil {
		m.sentinel.Close()
		m.sentinel = nil
	}
}

// ask gets a new certificate if a third of the lifetime has passed, or if the CAs or the sentinels have changed. After
// an error there is no connection.
func (m *Member) ask(ctx context.Context) error {
	id, stamp, now := m.identity.Load(), "", time.Now().Round(0)
	if age := now.Sub(m.issuedAt); age >= 0 && age < id.lifetime()/3 {
		stamp = id.Stamp
	}
	v, err := m.sentinel.Do(ctx, "HOLDFAST", "JOIN", m.token.Group, m.token.ID, m.token.Secret, stamp)
	issued := err == nil && v.Kind == '$'
	if issued {
		id, err = id.renewed(v.Text)
	}
	if err != nil {
		m.disconnect()
		if why, final := strings.CutPrefix(v.Text, protocol.BadToken+" "); final {
			return refusal(why)
		}
		return err
	}
	if issued {
		m.identity.Store(id)
		m.issuedAt = now
	}
	if issued || m.unsaved {
		err := conf.WriteAtomic(m.file, id.text, 0o600)
		if err != nil && !m.unsaved {
			m.log.Warn("Cannot store the proxy's new certificate yet, which it may need after a restart: " + err.Error())
		}
		m.unsaved = err != nil
	}
	return nil
}
