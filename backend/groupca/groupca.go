// Package groupca is the certificate authority of a group: the file that tls-group-ca names, and the certificates
// that are issued from it. It is plain X.509, and reads neither the clock nor, except in Load, a file.
//
// A file has one CA that signs, with its key. After Rotate it also has the previous CA's certificate, which stays
// trusted, and a cross-certificate: the new CA, signed by the previous one. Certificates are presented together with
// the cross-certificate, so the holders of the file from before and after Rotate accept each other, and so do those
// from before and after Retire. Those from before Rotate and after Retire do not.
//
// Whoever can read the file can act as a component. Only the certificates of tokens can be revoked, by the sentinels.
package groupca

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"slices"
	"time"
)

// Backdate is how long before its issue a certificate becomes valid, so that a machine whose clock is behind accepts it.
const Backdate = 24 * time.Hour

const caYears = 10

// CA is the content of a group's CA file. It is immutable.
type CA struct {
	key     crypto.Signer
	trusted []*x509.Certificate // the first belongs to key
	cross   []*x509.Certificate // certificates for key that other CAs have signed
}

// New returns a new CA.
func New(now time.Time) (*CA, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		// Some libraries find an issuer by its name alone, so no two CAs have the same.
		Subject:   pkix.Name{CommonName: "Holdfast CA " + rand.Text()[:8]},
		NotBefore: now.Add(-Backdate), NotAfter: now.AddDate(caYears, 0, 0),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	cert, err := sign(template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	return &CA{key: key, trusted: []*x509.Certificate{cert}}, nil
}

// Certificate returns the certificate of the CA that signs.
func (ca *CA) Certificate() *x509.Certificate { return ca.trusted[0] }

// Trusted returns the certificates of all trusted CAs. The one that signs is first.
func (ca *CA) Trusted() []*x509.Certificate { return slices.Clone(ca.trusted) }

// Pool returns a new pool of the trusted CAs.
func (ca *CA) Pool() *x509.CertPool { return pool(ca.trusted) }

// SharesWith reports whether components with ca and components with other accept each other.
func (ca *CA) SharesWith(other *CA) bool { return ca.accepts(other) && other.accepts(ca) }

func (ca *CA) accepts(other *CA) bool {
	return slices.ContainsFunc(ca.trusted, func(root *x509.Certificate) bool {
		return bytes.Equal(root.RawSubjectPublicKeyInfo, other.Certificate().RawSubjectPublicKeyInfo) ||
			slices.ContainsFunc(other.cross, func(c *x509.Certificate) bool { return c.CheckSignatureFrom(root) == nil })
	})
}

// Rotate returns a new CA that shares with ca. It does not contain ca's key.
func (ca *CA) Rotate(now time.Time) (*CA, error) {
	old := ca.Certificate()
	if len(ca.trusted) > 1 {
		return nil, errors.New("it still has a previous CA: copy it to every machine and run holdfast ca retire before you rotate again")
	}
	if old.MaxPathLenZero {
		return nil, errors.New("its CA may not sign another CA (pathlen:0): turn TLS off, and on again with a file from holdfast ca create")
	}
	next, err := New(now)
	if err != nil {
		return nil, err
	}
	template := *next.Certificate()
	template.SerialNumber, template.SignatureAlgorithm = nil, x509.UnknownSignatureAlgorithm
	cross, err := ca.sign(&template, next.key.Public())
	if err != nil {
		return nil, err
	}
	return &CA{key: next.key, trusted: append(next.trusted, old), cross: []*x509.Certificate{cross}}, nil
}

// Retire returns ca without the previous CAs.
func (ca *CA) Retire() (*CA, error) {
	if len(ca.trusted) == 1 {
		return nil, errors.New("it has no previous CA: holdfast ca rotate comes first")
	}
	return &CA{key: ca.key, trusted: ca.trusted[:1:1]}, nil
}

// sign issues a certificate, after limiting the template's validity to the CA's own.
func (ca *CA) sign(template *x509.Certificate, public crypto.PublicKey) (*x509.Certificate, error) {
	issuer := ca.Certificate()
	if template.NotAfter.After(issuer.NotAfter) {
		template.NotAfter = issuer.NotAfter
	}
	return sign(template, issuer, public, ca.key)
}

func sign(template, issuer *x509.Certificate, public crypto.PublicKey, key crypto.Signer) (*x509.Certificate, error) {
	der, err := x509.CreateCertificate(rand.Reader, template, issuer, public, key)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}

func pool(certs []*x509.Certificate) *x509.CertPool {
	p := x509.NewCertPool()
	for _, c := range certs {
		p.AddCert(c)
	}
	return p
}
