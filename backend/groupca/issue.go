package groupca

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"
)

// componentMark is a name in the certificates of components, and in no other that the CA issues.
var componentMark = url.URL{Scheme: "holdfast", Host: "component"}

// ErrNotComponent is the error of Verify for a valid certificate that was not issued to a component.
var ErrNotComponent = errors.New("the certificate is from the group's CA, but was not issued to a component")

// IsComponent reports whether a certificate was issued to a component. It does not verify the certificate.
func IsComponent(cert *x509.Certificate) bool {
	return slices.ContainsFunc(cert.URIs, func(u *url.URL) bool { return u.String() == componentMark.String() })
}

// Verify checks that the chain that a peer presented is that of a component of the group.
func (ca *CA) Verify(chain []*x509.Certificate, now time.Time) error {
	return VerifyComponent(ca.trusted, chain, now)
}

// VerifyComponent is CA.Verify for those who have only the certificates of the trusted CAs.
func VerifyComponent(trusted, chain []*x509.Certificate, now time.Time) error {
	if len(chain) == 0 {
		return errors.New("the peer presented no certificate")
	}
	_, err := chain[0].Verify(x509.VerifyOptions{Roots: pool(trusted), Intermediates: pool(chain[1:]), CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}})
	if err == nil && !IsComponent(chain[0]) {
		return ErrNotComponent
	}
	return err
}

// Component issues a component's certificate, with a new key, for host names and IP addresses. Empty and repeated
// names are skipped. It expires after lifetime, or with the CA.
func (ca *CA) Component(names []string, lifetime time.Duration, now time.Time) (tls.Certificate, error) {
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: "Holdfast component"}, // with a space, so that it names no ACL user
		URIs:        []*url.URL{&componentMark},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if ip, err := netip.ParseAddr(strings.Trim(name, "[]")); err == nil {
			template.IPAddresses = append(template.IPAddresses, ip.Unmap().AsSlice())
		} else if name != "" {
			template.DNSNames = append(template.DNSNames, strings.TrimSuffix(name, "."))
		}
	}
	return ca.issue(template, lifetime, now)
}

// Application issues a client certificate with a common name, and a new key. It expires after lifetime, or with the CA.
func (ca *CA) Application(name string, lifetime time.Duration, now time.Time) (tls.Certificate, error) {
	return ca.issue(&x509.Certificate{Subject: pkix.Name{CommonName: name}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}, lifetime, now)
}

func (ca *CA) issue(template *x509.Certificate, lifetime time.Duration, now time.Time) (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	issued, err := ca.certify(template, key.Public(), lifetime, now)
	issued.PrivateKey = key
	return issued, err
}

// certify returns the chain for a public key.
func (ca *CA) certify(template *x509.Certificate, public crypto.PublicKey, lifetime time.Duration, now time.Time) (tls.Certificate, error) {
	if err := ca.validAt(now); err != nil {
		return tls.Certificate{}, err
	}
	// A certificate has whole seconds. Rounding down would take most of a very short lifetime.
	template.NotBefore, template.NotAfter = now.Add(-Backdate), now.Add(lifetime+time.Second-1)
	template.KeyUsage, template.BasicConstraintsValid = x509.KeyUsageDigitalSignature, true
	leaf, err := ca.sign(template, public)
	if err != nil {
		return tls.Certificate{}, err
	}
	issued := tls.Certificate{Certificate: [][]byte{leaf.Raw}, Leaf: leaf}
	for _, c := range ca.cross {
		if now.Before(c.NotAfter) {
			issued.Certificate = append(issued.Certificate, c.Raw)
		}
	}
	return issued, nil
}

func (ca *CA) validAt(now time.Time) error {
	switch c := ca.Certificate(); {
	case now.After(c.NotAfter):
		return fmt.Errorf("the CA expired on %s: make a new file with holdfast ca create, copy it to every machine, and restart them all", c.NotAfter.Format(time.DateOnly))
	case now.Before(c.NotBefore):
		return fmt.Errorf("the CA is not valid before %s: check this machine's clock", c.NotBefore.Format(time.RFC3339))
	}
	return nil
}
