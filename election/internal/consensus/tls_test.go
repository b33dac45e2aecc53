package consensus

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/selfsigned"
	"holdfast/backend/netio/testkit"
)

// mutualTLS trusts the certificate of that file, and shows it.
func mutualTLS(t *testing.T, file string, optional bool) *TLS {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(file, file)
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(text)
	return &TLS{
		Inward:   &tls.Config{Certificates: []tls.Certificate{pair}, ClientCAs: trusted, ClientAuth: tls.RequireAndVerifyClientCert},
		Outward:  &tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true},
		Optional: optional,
	}
}

// A group goes from plain connections to TLS, one member after the other, and commits at every
// step. In the end nobody talks to it without the right certificate.
func TestTurnTLSOn(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	c := emptyTrio(t)
	base := freeport.Range(t, 3)
	for i := range c.members {
		c.members[i].Addr = fmt.Sprintf("127.0.0.1:%d", base+i)
	}
	file := selfsigned.File(t, "sentinels")
	open := func(id string, secret *TLS) {
		c.open(id, func(cfg *Config) { cfg.Network, cfg.TLS, cfg.Logger = nil, secret, slog.New(slog.DiscardHandler) })
	}
	commit := func(entry string) {
		t.Helper()
		c.must("commit "+entry, func(leader *Node) error { return propose(leader, entry) })
		for id := range c.nodes {
			c.has(id, entry)
		}
	}
	for _, m := range c.members {
		open(m.ID, nil)
	}
	commit("plain")
	for _, step := range []struct {
		name     string
		optional bool
	}{{"optional", true}, {"yes", false}} {
		for _, m := range c.members {
			c.stop(m.ID)
			open(m.ID, mutualTLS(t, file, step.optional))
			commit(step.name + " at " + m.ID)
		}
	}
	s1, s2 := c.nodes["s1"], c.members[1].Addr
	testkit.Eventually(t, "s2 greets who has the certificate", func() bool { g, err := s1.Greet(t.Context(), s2); return err == nil && g.ID == "s2" })
	for name, other := range map[string]*TLS{"without TLS": nil, "with another certificate": mutualTLS(t, selfsigned.File(t, "strangers"), false)} {
		stranger := &Node{cfg: Config{TLS: other}, log: slog.New(slog.DiscardHandler), unsecured: newLastLogged()}
		if g, err := stranger.greet(t.Context(), s2); err == nil {
			t.Errorf("%s it got %+v", name, g)
		} else if other != nil && !strings.Contains(err.Error(), "TLS with "+s2) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
