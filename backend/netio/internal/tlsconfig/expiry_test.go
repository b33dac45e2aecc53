package tlsconfig

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/backend/groupca"
	"holdfast/conf"
)

// pemOf returns the text of certificates, and the key of the first. "a/b:20" is a, signed by b, with 20 days left.
func pemOf(t *testing.T, specs string) []byte {
	named := func(name string) (*x509.Certificate, ed25519.PrivateKey) {
		return &x509.Certificate{Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true}, ed25519.NewKeyFromSeed(fmt.Appendf(nil, "%32s", name))
	}
	var all tls.Certificate
	for spec := range strings.FieldsSeq(specs) {
		var days int
		fmt.Sscan(spec[4:], &days)
		c, key := named(spec[:1])
		issuer, issuerKey := named(spec[2:3])
		c.NotAfter = time.Now().Add(time.Duration(days)*24*time.Hour - time.Minute)
		der, err := x509.CreateCertificate(rand.Reader, c, issuer, key.Public(), issuerKey)
		if err != nil {
			t.Fatal(err)
		}
		if all.Certificate = append(all.Certificate, der); all.PrivateKey == nil {
			all.PrivateKey = key
		}
	}
	certs, key, _ := groupca.Encode(all)
	return append(certs, key...)
}

func saved(t *testing.T, text []byte) string {
	file := filepath.Join(t.TempDir(), "file.pem")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// noticesOf returns the kind and the subject of each notice.
func noticesOf(v *Inventory) string {
	var all []string
	v.List().Report(func(kind, format string, args ...any) {
		all = append(all, kind+" "+strings.Split(fmt.Sprintf(format, args...), `"`)[1])
	})
	return strings.Join(all, ", ")
}

func TestWhichCertificatesAreReported(t *testing.T) {
	for _, c := range []struct{ what, chain, trusted, want string }{
		{"nothing is near", "l/r:90", "r/r:900", ""},
		{"the leaf", "l/r:20", "r/r:900", "certificate-expiring CN=l"},
		{"an intermediate", "l/i:90 i/r:-1", "r/r:900", "link-certificate-expired CN=i"},
		{"the CA", "l/i:90 i/r:90", "x/x:900 r/r:-1", "link-certificate-expired CN=r"},
		{"the CA of peers", "l/r:90", "r/r:900 x/x:20 y/y:25", "certificate-expiring CN=x"},
		{"the only CA of peers", "l/r:90", "x/x:-1", "link-certificate-expired CN=x"},
		{"a dead CA in a bundle", "l/r:90", "x/x:-1 r/r:900", ""},
		{"outdated copies of renewed CAs", "l/r:90", "r/r:20 r/r:900 x/x:20 x/x:900", ""},
		{"an old cross-certificate", "l/i:90 i/r:90 r/x:-1", "r/r:900", ""},
	} {
		chain := saved(t, pemOf(t, c.chain))
		settings := &conf.TLS{CertFile: chain, KeyFile: chain, CACertDir: filepath.Dir(saved(t, pemOf(t, c.trusted))), AuthClients: "yes"}
		var server, client Inventory
		_, err1 := server.Server(func() *conf.TLS { return settings }, true)
		_, err2 := client.Client(func() *conf.TLS { return settings })
		if err1 != nil || err2 != nil || noticesOf(&server) != c.want || noticesOf(&client) != c.want {
			t.Errorf("%s: got %q and %q (%v, %v), want %q", c.what, noticesOf(&server), noticesOf(&client), err1, err2, c.want)
		}
	}
}

func TestExpiryOfTheGroupsCA(t *testing.T) {
	old, _ := groupca.New(time.Now().AddDate(-10, 0, 20))
	rotated, _ := old.Rotate(time.Now())
	retired, _ := rotated.Retire()
	for ca, want := range map[*groupca.CA]string{old: "holdfast ca rotate", rotated: "holdfast ca retire", retired: ""} {
		text, _ := ca.PEM()
		settings := &conf.TLS{GroupCA: saved(t, text), GroupLifetime: time.Second}
		g, err := NewGroup(func() *conf.TLS { return settings }, nil)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		(&Inventory{Group: g}).List().Report(func(_, format string, args ...any) { got = append(got, fmt.Sprintf(format, args...)) })
		if len(got) != min(len(want), 1) || !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestExpiryOfApplications(t *testing.T) {
	ca, _ := groupca.New(time.Now())
	text, _ := ca.PEM()
	settings := &conf.TLS{GroupCA: saved(t, text), AuthClients: "optional"}
	g, _ := NewGroup(func() *conf.TLS { return settings }, nil)
	v := &Inventory{Group: g}
	server, err := v.Server(func() *conf.TLS { return settings }, false)
	if err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		name string
		days time.Duration
		want string
	}{{"a", 365, ""}, {"b", 20, "b"}, {"c", 10, "c"}, {"c", 365, "b"}, {"b", 365, ""}} {
		cert, _ := ca.Application(step.name, step.days*24*time.Hour, time.Now())
		here, there := net.Pipe()
		go func() {
			_, _ = tls.Client(there, &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{cert}}).Read(make([]byte, 1))
		}()
		err := tls.Server(here, server).Handshake()
		here.Close()
		if got := strings.TrimPrefix(noticesOf(v), "certificate-expiring CN="); err != nil || got != step.want {
			t.Errorf("after %v: got %q, %v", step, got, err)
		}
	}
}
