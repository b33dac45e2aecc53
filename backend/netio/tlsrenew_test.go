package netio

import (
	"crypto/tls"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/internal/tlsconfig"
	"holdfast/backend/netio/testkit"
	"holdfast/conf"
)

// New connections use renewed files once the certificate and key match. Existing connections are not affected.
func TestCertificatesAreRenewed(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	files, next := certificates(t), certificates(t)
	addr, client := serveTLS(t, files, func(*Conn) Session { return &lines{} })
	nextClient, err := ClientTLS(&next)
	if err != nil {
		t.Fatal(err)
	}
	first := dialTLS(t, addr, client)
	replace := func(at, by string) {
		t.Helper()
		text, err := os.ReadFile(by)
		if err == nil {
			err = os.WriteFile(at, text, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	letsIn := func(cfg *tls.Config) bool { return letsIn(t, addr, cfg) }
	replace(files.CertFile, next.CertFile)
	time.Sleep(tlsconfig.CheckInterval + tlsconfig.CheckInterval/10) // the server checks the files and finds no matching key
	if !letsIn(client) {
		t.Error("a certificate without its key was taken into use")
	}
	replace(files.KeyFile, next.KeyFile)
	replace(files.CACertFile, next.CACertFile)
	for _, c := range []struct {
		cfg  *tls.Config
		what string
	}{
		{nextClient, "the server uses its renewed certificate"},
		{client, "a client uses its renewed certificate"}, // the client reloads the same files on its own schedule
	} {
		testkit.Eventually(t, c.what, func() bool { return letsIn(c.cfg) })
	}
	if _, err := first.Write([]byte("still here\n")); err != nil {
		t.Error(err)
	}
	expectText(t, first, "still here\n")
}

// letsIn reports whether the server at addr and a client accept each other's certificates.
func letsIn(t *testing.T, addr string, cfg *tls.Config) bool {
	plain, _ := dial(t, addr)
	c := tls.Client(plain, cfg)
	defer c.Close()
	if c.Handshake() != nil {
		return false
	}
	_, err := c.Write([]byte("x\n")) // in TLS 1.3 the server judges the client's certificate after the handshake
	if err == nil {
		_, err = c.Read(make([]byte, 2))
	}
	return err == nil
}

// Changed directives apply to new connections, in servers and in clients.
func TestOtherCertificatesAreNamed(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	first, second := certificates(t), certificates(t)
	var now atomic.Pointer[conf.TLS]
	now.Store(&first)
	server, err := ServerTLSOf(now.Load)
	if err != nil {
		t.Fatal(err)
	}
	client, err := ClientTLSOf(now.Load)
	if err != nil {
		t.Fatal(err)
	}
	other, err := ClientTLS(&second)
	if err != nil {
		t.Fatal(err)
	}
	addr := freeport.Addr(t)
	start(t, Options{Addrs: []string{"tls://" + addr}, Accept: func(*Conn) Session { return &lines{} }, TLS: func() *tls.Config { return server }})
	if !letsIn(t, addr, client) || letsIn(t, addr, other) {
		t.Fatal("the first certificates are not in force")
	}
	now.Store(&second)
	testkit.Eventually(t, "the second certificates are used", func() bool { return letsIn(t, addr, other) && letsIn(t, addr, client) })
}
