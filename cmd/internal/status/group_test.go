package status

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"strings"
	"testing"

	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
)

// Status leaves out a proxy whose certificate is meant for applications only, but not one whose certificate has expired.
func TestExpiredCertificateIsAFault(t *testing.T) {
	for _, c := range []struct {
		cause     error
		untrusted bool
	}{
		{x509.UnknownAuthorityError{}, true},
		{x509.HostnameError{Certificate: new(x509.Certificate), Host: "127.0.0.1"}, true},
		{x509.CertificateInvalidError{Reason: x509.Expired}, false},
	} {
		if got := isUntrusted(fmt.Errorf("dial: %w", &tls.CertificateVerificationError{Err: c.cause})); got != c.untrusted {
			t.Errorf("%v: untrusted is %v", c.cause, got)
		}
	}
}

func TestExpiryIsNamedIfNothingAnswers(t *testing.T) {
	for want, cause := range map[string]error{
		`the certificate "CN=node" has expired`: x509.CertificateInvalidError{Reason: x509.Expired, Cert: &x509.Certificate{Subject: pkix.Name{CommonName: "node"}}},
		"certificate of this command":           &net.OpError{Op: "remote error", Err: tls.AlertError(45)},
	} {
		p := &groupStatus{Group: view.Group{Err: cause, Sentinels: []view.Sentinel{{Addr: "s:1", Err: fmt.Errorf("dial: %w", cause)}}}}
		var out strings.Builder
		if printGroup(&out, viaJSON(t, p.report(new(up.State))), nil); !strings.Contains(out.String(), want) || strings.Contains(out.String(), "start the sentinels again") {
			t.Errorf("want %q in\n%s", want, &out)
		}
	}
}
