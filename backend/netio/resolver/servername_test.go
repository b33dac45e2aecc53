package resolver

import (
	"crypto/tls"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTLSClientNamesTheDialedHost(t *testing.T) {
	for _, c := range []struct{ addr, configured, want string }{
		{"db.example:1", "", "db.example"},
		{"db.example:1", "other.example", "other.example"},
		{"127.0.0.1:1", "", ""},
		{"[::1]:1", "", ""},
		{"/run/socket", "", ""},
	} {
		near, far := net.Pipe()
		cfg, got := &tls.Config{InsecureSkipVerify: true, ServerName: c.configured}, "no handshake"
		go func() { _ = TLSClient(near, c.addr, cfg).Handshake() }()
		_ = tls.Server(far, &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			got = hello.ServerName
			far.Close()
			return nil, errors.New("the name is all that the test needs")
		}}).Handshake()
		if got != c.want || cfg.ServerName != c.configured {
			t.Errorf("%+v: the server got the name %q, and the shared configuration has %q", c, got, cfg.ServerName)
		}
	}
}

// A connection that is secured in any other way would lack the server name.
func TestEveryOutgoingConnectionUsesTLSClient(t *testing.T) {
	err := filepath.WalkDir("../../..", func(path string, d fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") || d.Name() == "servername.go" {
			return err
		}
		text, err := os.ReadFile(path)
		if strings.Contains(string(text), "tls.Client(") || strings.Contains(string(text), "tls.Dial") {
			t.Errorf("%s must use resolver.TLSClient", path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
