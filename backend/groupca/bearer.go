package groupca

import (
	"crypto"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"
)

// tokenMark, with a token's ID as its path, is the only name in the certificate of a proxy that joined with that token.
var tokenMark = url.URL{Scheme: "holdfast", Host: "token", Path: "/"}

// JoinProtocol is the application protocol (ALPN) of a TLS connection on which a proxy asks a sentinel for a certificate.
const JoinProtocol = "holdfast-join"

// Bearer identifies a proxy that joined with a token. The zero value stands for any other peer.
type Bearer struct {
	Token string // the token's ID
	Key   string // the Fingerprint of the proxy's certificate, which is also its password at the nodes
}

// ProxyID returns the ID under which sentinels and nodes list the proxy. The key lasts, but must not be shown.
func (b Bearer) ProxyID() string {
	return fmt.Sprintf("%s/%.8x", b.Token, sha256.Sum256([]byte(b.Key)))
}

// BearerOf returns the proxy that a certificate was issued to. It does not verify the certificate.
func BearerOf(cert *x509.Certificate) Bearer {
	for _, u := range cert.URIs {
		if id, ok := strings.CutPrefix(u.String(), tokenMark.String()); ok && id != "" {
			return Bearer{Token: id, Key: Fingerprint(cert)}
		}
	}
	return Bearer{}
}

// Fingerprint returns a hash of a certificate's public key.
func Fingerprint(cert *x509.Certificate) string {
	sum := sha256.Sum256(cert.RawSubjectPublicKeyInfo)
	return hex.EncodeToString(sum[:])
}

// Proxy issues the chain of a proxy that joined with a token, for the proxy's own key. It is valid only for a client,
// and Verify refuses it.
func (ca *CA) Proxy(tokenID string, public crypto.PublicKey, lifetime time.Duration, now time.Time) ([][]byte, error) {
	issued, err := ca.certify(&x509.Certificate{
		Subject:     pkix.Name{CommonName: "Holdfast proxy"}, // with a space, so that it names no ACL user
		URIs:        []*url.URL{tokenMark.JoinPath(tokenID)},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}, public, lifetime, now)
	return issued.Certificate, err
}

// VerifyClient is like Verify, but also accepts a chain from Proxy. The caller checks that its token is not revoked.
func (ca *CA) VerifyClient(chain []*x509.Certificate, now time.Time) error {
	err := ca.Verify(chain, now)
	if errors.Is(err, ErrNotComponent) && BearerOf(chain[0]).Token != "" {
		return nil
	}
	return err
}
