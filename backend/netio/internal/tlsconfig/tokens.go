package tlsconfig

import (
	"crypto/tls"
	"errors"
	"slices"
	"time"

	"holdfast/backend/groupca"
)

// CA returns the CA in use.
func (g *Group) CA() *groupca.CA { return g.current() }

// LinksAndTokens is like Links, for a port that also accepts proxies that joined with a token. Its owner must limit
// what they do, and refuse those whose token is revoked.
func (g *Group) LinksAndTokens() *tls.Config {
	cfg := g.Links()
	if cfg != nil {
		cfg.VerifyConnection = func(s tls.ConnectionState) error { return g.current().VerifyClient(s.PeerCertificates, time.Now()) }
	}
	return cfg
}

// LinksAndJoins is like LinksAndTokens, but a client that negotiates groupca.JoinProtocol may have any certificate.
// Such a client has proved only that it has that certificate's key.
func (g *Group) LinksAndJoins() *tls.Config {
	if g == nil {
		return nil
	}
	cfg, joining := g.LinksAndTokens(), g.Links()
	joining.NextProtos, joining.VerifyConnection = []string{groupca.JoinProtocol}, nil
	joining.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		own, err := g.certificate()
		if err != nil {
			return nil, err
		}
		withCAs := *own // a token has only the fingerprint of a CA
		for _, c := range g.current().Trusted() {
			withCAs.Certificate = append(slices.Clip(withCAs.Certificate), c.Raw)
		}
		return &withCAs, nil
	}
	cfg.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if slices.Equal(hello.SupportedProtos, joining.NextProtos) {
			return joining, nil
		}
		return nil, nil
	}
	return cfg
}

// refuseBearer keeps a token's certificate from passing as an application's or a server's, where nothing would limit
// or revoke it.
func refuseBearer(s tls.ConnectionState) error {
	if len(s.PeerCertificates) > 0 && groupca.BearerOf(s.PeerCertificates[0]).Token != "" {
		return errors.New("the certificate is that of a proxy that joined with a token, and is valid only for its links to nodes and sentinels")
	}
	return nil
}
