// Package tlsconfig builds crypto/tls configurations from the tls-* directives. It reads the PEM files that
// OpenSSL writes, including encrypted keys, and reloads them for new connections when they or the directives change.
package tlsconfig

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"holdfast/conf"
)

// Server returns the configuration for a listener. The values that settings returns must not be modified.
func Server(settings func() *conf.TLS) (*tls.Config, error) {
	g, err := NewGroup(settings, nil)
	if err != nil {
		return nil, err
	}
	return (&Inventory{Group: g}).Server(settings, false)
}

// buildServer leaves the certificate and the check for a CA to Group.complete if issued is set.
func buildServer(t *conf.TLS, issued bool) (_ *tls.Config, trusted Certificates, err error) {
	cfg := &tls.Config{SessionTicketsDisabled: !t.SessionCaching, VerifyConnection: refuseBearer}
	if !issued {
		cert, err := keyPair(t.CertFile, t.KeyFile, t.KeyFilePass)
		if err != nil {
			return nil, nil, err
		}
		cfg.Certificates = []tls.Certificate{cert}
	}
	cfg.MinVersion, cfg.MaxVersion = versions(t.Protocols)
	if cfg.ClientCAs, trusted, err = authorities(t); err != nil {
		return nil, nil, err
	}
	switch t.AuthClients {
	case "yes":
		cfg.ClientAuth = tls.RequireAndVerifyClientCert
	case "optional":
		cfg.ClientAuth = tls.VerifyClientCertIfGiven
	}
	if cfg.ClientAuth != tls.NoClientCert && cfg.ClientCAs == nil && !issued {
		return nil, nil, errors.New("either tls-ca-cert-file or tls-ca-cert-dir must be specified when tls-auth-clients is not no")
	}
	return cfg, dependencies(cfg, useServer, t.CertFile, trusted), nil
}

// Client returns the configuration for outgoing connections. It verifies the peer's certificate chain but not its
// host name. Unlike the other directives, tls-protocols is not reloaded. With tls-group-ca it is a component's.
func Client(settings func() *conf.TLS) (*tls.Config, error) {
	if g, err := NewGroup(settings, nil); g != nil || err != nil {
		return g.Links(), err
	}
	return new(Inventory).Client(settings)
}

// Client is like the function Client, for a component without tls-group-ca.
func (v *Inventory) Client(settings func() *conf.TLS) (*tls.Config, error) {
	r, err := newReloader(settings, buildClient)
	if err != nil {
		return nil, err
	}
	v.links = append(v.links, r)
	cfg := r.cfg.Load().Clone()
	cfg.GetClientCertificate = func(asked *tls.CertificateRequestInfo) (*tls.Certificate, error) {
		if all := r.current().Certificates; len(all) > 0 && asked.SupportsCertificate(&all[0]) == nil {
			return &all[0], nil
		}
		return new(tls.Certificate), nil
	}
	cfg.VerifyConnection = func(s tls.ConnectionState) error { return r.current().VerifyConnection(s) }
	return cfg, nil
}

func buildClient(t *conf.TLS) (*tls.Config, Certificates, error) {
	cfg := &tls.Config{InsecureSkipVerify: true} // signedBy verifies the peer instead
	certFile, keyFile, pass := t.ClientCertFile, t.ClientKeyFile, t.ClientKeyFilePass
	if certFile == "" {
		certFile, keyFile, pass = t.CertFile, t.KeyFile, t.KeyFilePass
	}
	if certFile != "" {
		cert, err := keyPair(certFile, keyFile, pass)
		if err != nil {
			return nil, nil, err
		}
		cfg.Certificates = []tls.Certificate{cert}
	}
	cfg.MinVersion, cfg.MaxVersion = versions(t.Protocols)
	roots, trusted, err := authorities(t)
	if err != nil {
		return nil, nil, err
	}
	cfg.VerifyConnection = signedBy(roots)
	return cfg, dependencies(cfg, useClient, certFile, trusted), nil
}

// signedBy returns a function that verifies that a peer's certificate chain leads to a CA in roots. If
// roots is nil, the system's CAs are used. The chain must be valid for a server.
func signedBy(roots *x509.CertPool) func(tls.ConnectionState) error {
	return func(s tls.ConnectionState) error {
		if len(s.PeerCertificates) == 0 {
			return errors.New("the peer presented no certificate")
		}
		o := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
		for _, c := range s.PeerCertificates[1:] {
			o.Intermediates.AddCert(c)
		}
		leaf := s.PeerCertificates[0]
		_, err := leaf.Verify(o)
		if invalid, is := errors.AsType[x509.CertificateInvalidError](err); is && invalid.Reason == x509.IncompatibleUsage {
			err = fmt.Errorf("the server's certificate %q was not issued for servers: check the address, or give that server a certificate with the usage serverAuth", leaf.Subject.CommonName)
		}
		return cmp.Or(refuseBearer(s), err)
	}
}

// versions returns the range spanned by the named TLS versions, because Go cannot disable a version in the
// middle of a range. The default is TLS 1.2 to 1.3.
func versions(names []string) (low, high uint16) {
	known := map[string]uint16{"TLSv1": tls.VersionTLS10, "TLSv1.1": tls.VersionTLS11, "TLSv1.2": tls.VersionTLS12, "TLSv1.3": tls.VersionTLS13}
	low, high = tls.VersionTLS12, tls.VersionTLS13
	for i, name := range names {
		v := known[name]
		if i == 0 {
			low, high = v, v
		}
		low, high = min(low, v), max(high, v)
	}
	return low, high
}
