package status

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"testing"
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
