package tlsconfig

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"testing"
	"time"

	"holdfast/conf"
)

func TestUsageOfTheServersCertificate(t *testing.T) {
	const server, client = x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	private, _ := x509.MarshalPKCS8PrivateKey(key)
	for name, usage := range map[string][]x509.ExtKeyUsage{"unlimited": nil, "server": {server}, "both": {client, server}, "client": {client}} {
		template := &x509.Certificate{NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), ExtKeyUsage: usage}
		der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
		if err != nil {
			t.Fatal(err)
		}
		leaf, _ := x509.ParseCertificate(der)
		file := filepath.Join(t.TempDir(), "cert.pem")
		text := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...)
		if err := os.WriteFile(file, text, 0o600); err != nil {
			t.Fatal(err)
		}
		for who, c := range map[string]struct {
			build    func(func() *conf.TLS) (*tls.Config, error)
			settings conf.TLS
			accepts  bool
		}{
			"a tool":                      {Client, conf.TLS{CACertFile: file}, name != "client"},
			"a tool with --cert":          {Client, conf.TLS{CACertFile: file, CertFile: file, KeyFile: file}, name != "client"},
			"a tool with a proxy's file":  {Client, conf.TLS{CACertFile: file, Outgoing: true}, name != "client"},
			"the server's own supervisor": {Client, conf.TLS{CACertFile: file, CertFile: file, KeyFile: file, Outgoing: true}, name != "client"},
			"a component":                 {new(Inventory).Client, conf.TLS{CACertFile: file}, name != "client"},
			"a component without that CA": {new(Inventory).Client, conf.TLS{}, false},
		} {
			cfg, err := c.build(func() *conf.TLS { return &c.settings })
			if err != nil {
				t.Fatal(err)
			}
			if err := cfg.VerifyConnection(tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}}); (err == nil) != c.accepts {
				t.Errorf("%s, usage %s: %v", who, name, err)
			}
		}
	}
}
