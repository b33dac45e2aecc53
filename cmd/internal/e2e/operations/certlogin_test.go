package operations

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/groupca"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// certify makes a certificate with the given common names. Without an issuer, it is a CA's.
func certify(t *testing.T, issuer *tls.Certificate, life time.Duration, names ...string) *tls.Certificate {
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	c := &x509.Certificate{NotBefore: time.Now().AddDate(-1, 0, 0), NotAfter: time.Now().Add(life), IsCA: issuer == nil, BasicConstraintsValid: true}
	for _, name := range names {
		if u, _ := url.Parse(name); u != nil && u.Scheme != "" {
			c.URIs = append(c.URIs, u)
		} else {
			c.Subject.ExtraNames = append(c.Subject.ExtraNames, pkix.AttributeTypeAndValue{Type: asn1.ObjectIdentifier{2, 5, 4, 3}, Value: name})
		}
	}
	if issuer == nil {
		issuer = &tls.Certificate{Leaf: c, PrivateKey: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, c, issuer.Leaf, key.Public(), issuer.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	c, _ = x509.ParseCertificate(der)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: c}
}

// savePEM replaces the file with a certificate and its key, and returns its path.
func savePEM(t *testing.T, file string, c *tls.Certificate) string {
	certs, key, _ := groupca.Encode(*c)
	if os.WriteFile(file+".new", append(certs, key...), 0o600) != nil || os.Rename(file+".new", file) != nil {
		t.Fatal("cannot write ", file)
	}
	return file
}

// certifiedClient connects with a certificate, or without TLS if that is nil. The function that it returns sends
// a request, and checks that the reply or the error contains want.
func certifiedClient(t *testing.T, port int, cert *tls.Certificate) func(want string, request ...string) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	var o client.Options
	if cert != nil {
		o.TLS = &tls.Config{InsecureSkipVerify: true, GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return cert, nil }}
	}
	var c *client.Conn
	harness.Await(t, 20*time.Second, "the port is open", func() (err error) {
		c, err = client.Dial(ctx, harness.Local(port), o)
		return err
	})
	t.Cleanup(func() { c.Close() })
	return func(want string, request ...string) {
		t.Helper()
		v, err := c.Do(ctx, request...)
		if got := fmt.Sprint(harness.Flatten(v), " ", err, " closed=", c.Broken() != nil); !strings.Contains(got, want) {
			t.Errorf("port %d, %.40q: got %.300q, want %q", port, request, got, want)
		}
	}
}

func TestCertificateNamesTheUser(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	ca, files := certLoginDirectives(t)
	proxy, node := freeport.Port(t), freeport.Port(t)
	c := harness.StartCluster(t, fmt.Sprint(harness.Fast, "--", strings.Join(files, " --"), " --proxy.tls-port ", proxy))
	as := func(port int, names ...string) func(string, ...string) {
		return certifiedClient(t, port, certify(t, ca, time.Hour, names...))
	}
	master := c.Master().Addr
	harness.MustDo(t, master, "CONFIG", "SET", "tls-port", fmt.Sprint(node))
	harness.MustDo(t, master, "ACL", "SETUSER", "app", "on", "~app:*", "&*", "+@all", "-acl|setuser")
	harness.MustDo(t, master, "ACL", "SETUSER", "admin", "on", ">secret", "~*", "+@all")
	harness.MustDo(t, master, "ACL", "SETUSER", "disabled", "off", "~*", "+@all")

	for _, port := range []int{node, proxy} {
		for _, names := range [][]string{{"nobody"}, {"disabled"}, {"App"}, {"admin\x00.app"}, {"app", "admin"}, {"admin", "app"}, {"", "admin"}, {}, {"admin", "holdfast://component"}} {
			as(port, names...)("default", "ACL", "WHOAMI")
		}
		do := as(port, "app")
		do("OK", "SET", "app:big", strings.Repeat("x", 3<<20)) // beyond the limits before a login
		do("NOPERM", "GET", "other")
		do("WRONGPASS", "AUTH", "admin", "")
		as(port, "nobody")("WRONGPASS", "AUTH", "app", "") // while connections of app are open
		do(map[int]string{node: "NOPERM", proxy: "ERR"}[port], "HOLDFAST", "LOGIN", "admin")
		do("OK", "MULTI")
		do("ERR", "HOLDFAST", "LOGIN", "admin")
		do("EXECABORT", "EXEC")
		do("proto", "HELLO", "3")
		do("OK", "SELECT", "1")
		do("user=app", "CLIENT", "INFO")
		do("OK", "AUTH", "admin", "secret")
		do("admin", "ACL", "WHOAMI")
		do = as(port, "app")
		do("RESET", "RESET")
		do("default", "ACL", "WHOAMI")
	}
	do := as(node, "admin")
	do("acl_access_denied_tls_cert:15\r", "INFO", "stats")
	do("reason tls-cert context toplevel object  username disabled", "ACL", "LOG")
	certifiedClient(t, proxy, certify(t, nil, time.Hour, "admin"))("closed=true", "PING")
	harness.MustDo(t, master, "CONFIG", "SET", "tls-auth-clients", "no")
	certifiedClient(t, node, certify(t, nil, time.Hour, "admin"))("default", "ACL", "WHOAMI")

	do = as(proxy, "app")
	do("OK", "SET", "app:k", "v")
	c.Kill(c.Master())
	do("OK", "SET", "app:k", "w")
	do("app", "ACL", "WHOAMI")
	do("connected_clients", "INFO")
	harness.MustDo(t, c.Proxy(), "ACL", "SETUSER", "app", "off")
	as(proxy, "app")("default", "ACL", "WHOAMI")
	do("w <nil>", "GET", "app:k") // as in Redis, off only refuses new logins
	harness.MustDo(t, c.Proxy(), "ACL", "DELUSER", "app")
	do("", "GET", "app:k") // like a client with a password, it may get WRONGPASS before it is closed
	do("closed=true", "GET", "app:k")

	t.Run("clients do not get the user of the proxy's certificate", func(t *testing.T) {
		for _, login := range []string{"", "auth-pass wrong"} {
			p, _ := startCertifiedPair(t, ca, files, login)
			do := certifiedClient(t, p.Port, nil)
			do("NOAUTH", "SCRIPT", "KILL") // which gets a connection of its own
			do("NOAUTH", "GET", "k")
		}
	})
	t.Run("HOLDFAST LOGIN does not replace a disabled ACL command", func(t *testing.T) {
		n := harness.NewService(t, "node", t.TempDir(), freeport.Port(t), `rename-command ACL ""`, "user app on >secret ~app:* +@all")
		n.Start(t)
		do := certifiedClient(t, n.Port, nil)
		do("OK", "AUTH", "app", "secret")
		do("NOPERM", "HOLDFAST", "LOGIN", "default")
	})
}

// certLoginDirectives returns a new CA, and the directives of a component that logs clients in by its certificates.
func certLoginDirectives(t *testing.T) (*tls.Certificate, []string) {
	dir, ca := t.TempDir(), certify(t, nil, time.Hour, "ca")
	own := savePEM(t, filepath.Join(dir, "own.pem"), certify(t, ca, time.Hour, "admin"))
	return ca, []string{"tls-cert-file " + own, "tls-key-file " + own, "tls-ca-cert-file " + savePEM(t, filepath.Join(dir, "ca.pem"), ca), "tls-auth-clients-user CN"}
}

// startCertifiedPair starts a node that needs a password, and a proxy with the given directives.
func startCertifiedPair(t *testing.T, ca *tls.Certificate, files []string, more ...string) (proxy *harness.Service, tlsPort int) {
	dir, nodePort, tlsPort := t.TempDir(), freeport.Port(t), freeport.Port(t)
	n := harness.NewService(t, "node", dir, freeport.Port(t), append(files, fmt.Sprint("tls-port ", nodePort), "requirepass secret", "user admin on ~* &* +@all")...)
	n.Start(t)
	certifiedClient(t, nodePort, certify(t, ca, time.Hour))("NOAUTH", "PING")
	proxy = harness.NewService(t, "proxy", dir, freeport.Port(t), append(append(more, files...), "tls-replication yes", "master "+harness.Local(nodePort), fmt.Sprint("tls-port ", tlsPort))...)
	proxy.Start(t)
	return proxy, tlsPort
}
