package groupca

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Load reads a CA file. Its errors name the file.
func Load(path string, now time.Time) (*CA, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	ca, err := Parse(text, now)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return ca, nil
}

// Parse reads the text of a CA file, whose blocks may be in any order. The CA of the first key signs, and must be
// valid now. All other CAs are trusted.
func Parse(text []byte, now time.Time) (*CA, error) {
	certs, key, err := decode(text)
	switch {
	case err != nil:
		return nil, err
	case len(certs) == 0:
		return nil, errors.New("it has no PEM certificate: give the file that holdfast ca create made")
	case key == nil:
		return nil, errors.New("it has no private key, like the output of holdfast ca cert, which is for applications: give the file that holdfast ca create made")
	}
	ca := &CA{key: key}
	var own []*x509.Certificate
	for _, c := range certs {
		switch {
		case !c.IsCA:
			return nil, fmt.Errorf("the certificate %q is not a CA's: give the file that holdfast ca create made", c.Subject.CommonName)
		case !key.Public().(interface{ Equal(crypto.PublicKey) bool }).Equal(c.PublicKey):
			ca.trusted = append(ca.trusted, c)
		case bytes.Equal(c.RawIssuer, c.RawSubject):
			own = append(own, c)
		default:
			ca.cross = append(ca.cross, c)
		}
	}
	if own = append(own, ca.cross...); len(own) == 0 { // an intermediate CA has no certificate that it signed itself
		return nil, errors.New("its private key belongs to none of its certificates: copy the whole file from another machine")
	}
	ca.trusted = slices.Insert(ca.trusted, 0, own[0])
	trial, err := ca.Component([]string{"localhost", "127.0.0.1"}, time.Hour, now)
	if err != nil {
		return nil, err
	}
	if err := ca.Verify([]*x509.Certificate{trial.Leaf}, now); err != nil { // as with name constraints
		return nil, fmt.Errorf("its CA may not issue the components' certificates (%w): make a file with holdfast ca create", err)
	}
	return ca, nil
}

// pemBlock also finds a block that is indented, follows a byte order mark, or shares a line with the one before it.
var pemBlock = regexp.MustCompile(`(?s)(-----BEGIN [A-Z0-9 ]+-----)(.*?)(-----END [A-Z0-9 ]+-----)`)

// decode returns the distinct certificates in a text, and its first key.
func decode(text []byte) (certs []*x509.Certificate, key crypto.Signer, err error) {
	errDamaged := errors.New("it is incomplete or damaged: copy the whole file from another machine")
	plain := strings.ReplaceAll(string(text), "\x00", "") // UTF-16, as PowerShell redirects output
	blocks := pemBlock.FindAllStringSubmatch(plain, -1)
	if len(blocks) != strings.Count(plain, "-----BEGIN") {
		return nil, nil, errDamaged
	}
	for _, m := range blocks {
		block, _ := pem.Decode([]byte(m[1] + "\n" + strings.Join(strings.Fields(m[2]), "") + "\n" + m[3]))
		switch {
		case strings.Contains(m[1], "ENCRYPTED") || strings.Contains(m[2], ",ENCRYPTED"):
			return nil, nil, errors.New("its private key is encrypted: decrypt it with openssl pkey")
		case block == nil:
			return nil, nil, errDamaged
		case block.Type == "CERTIFICATE":
			c, err := x509.ParseCertificate(block.Bytes)
			if err != nil {
				return nil, nil, errDamaged
			}
			if !slices.ContainsFunc(certs, c.Equal) {
				certs = append(certs, c)
			}
		case key == nil && strings.HasSuffix(block.Type, "PRIVATE KEY"):
			if key = parseKey(block.Bytes); key == nil {
				return nil, nil, errDamaged
			}
		}
	}
	return certs, key, nil
}

func parseKey(der []byte) crypto.Signer {
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key
	}
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key
	}
	key, _ := x509.ParsePKCS8PrivateKey(der)
	signer, _ := key.(crypto.Signer)
	return signer
}

// PEM returns the text of the CA file. The key is last, so that Parse refuses a copy that is still being written.
func (ca *CA) PEM() ([]byte, error) {
	certs, key, err := Encode(tls.Certificate{Certificate: raw(slices.Concat(ca.trusted, ca.cross)), PrivateKey: ca.key})
	return append(certs, key...), err
}

// PublicPEM returns the trusted certificates, which is all that applications need.
func (ca *CA) PublicPEM() []byte { return encodeCertificates(raw(ca.trusted)) }

// Encode returns the texts of the certificate file and the key file for an issued certificate.
func Encode(issued tls.Certificate) (certs, key []byte, err error) {
	der, err := x509.MarshalPKCS8PrivateKey(issued.PrivateKey)
	return encodeCertificates(issued.Certificate), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}

func encodeCertificates(chain [][]byte) (text []byte) {
	for _, der := range chain {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	return text
}

func raw(certs []*x509.Certificate) (chain [][]byte) {
	for _, c := range certs {
		chain = append(chain, c.Raw)
	}
	return chain
}
