package tlsconfig

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"holdfast/conf"
)

// This file loads the certificates and keys that the tls-* directives name. Like OpenSSL, it accepts PEM
// blocks in any order and ignores unrelated content.

// readPEM reads a PEM file. If an END marker and the next BEGIN marker are on the same line, as
// happens when files without a final newline are concatenated, it inserts the missing line break.
func readPEM(file string) ([]byte, error) {
	text, err := conf.ReadText(file)
	text = strings.ReplaceAll(text, "\ufeff", "")
	return []byte(strings.ReplaceAll(text, "----------BEGIN ", "-----\n-----BEGIN ")), err
}

// keyPair loads a certificate chain and its private key, which may be encrypted with a pass phrase.
func keyPair(certFile, keyFile, pass string) (pair tls.Certificate, err error) {
	if certFile == "" || keyFile == "" {
		return pair, errors.New("tls-cert-file and tls-key-file must both be set")
	}
	text, err := readPEM(certFile)
	if err != nil {
		return pair, fmt.Errorf("failed to load certificate: %w", err)
	}
	chain := certificatesIn(text)
	if len(chain) == 0 {
		return pair, fmt.Errorf("failed to load certificate: %s has no certificate in PEM form", certFile)
	}
	text, err = readPEM(keyFile)
	if err != nil {
		return pair, fmt.Errorf("failed to load private key: %w", err)
	}
	key, err := privateKey(text, pass)
	if err != nil {
		return pair, fmt.Errorf("failed to load private key: %s: %w", keyFile, err)
	}
	var all bytes.Buffer
	for _, c := range chain {
		_ = pem.Encode(&all, &pem.Block{Type: "CERTIFICATE", Bytes: c}) // writes to a Buffer cannot fail
	}
	pair, err = tls.X509KeyPair(all.Bytes(), pem.EncodeToMemory(key))
	if err != nil {
		return pair, fmt.Errorf("failed to load certificate: %s with the key in %s: %w", certFile, keyFile, err)
	}
	return pair, nil
}

// certificatesIn returns the certificates in a PEM text, under any block type that OpenSSL uses. It drops the
// trust data that follows a TRUSTED CERTIFICATE.
func certificatesIn(text []byte) (all [][]byte) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		switch block.Type {
		case "CERTIFICATE", "X509 CERTIFICATE", "TRUSTED CERTIFICATE":
			var first asn1.RawValue
			if _, err := asn1.Unmarshal(block.Bytes, &first); err == nil {
				all = append(all, first.FullBytes)
			}
		}
	}
	return all
}

// privateKey returns the first private key in a PEM text, decrypted. Certificates and key parameters may precede it.
func privateKey(text []byte, pass string) (*pem.Block, error) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if strings.HasSuffix(block.Type, "PRIVATE KEY") {
			return decrypt(block, pass)
		}
	}
	return nil, errors.New("no PEM-encoded private key found")
}

var errNoPassPhrase = errors.New("the key is encrypted: set tls-key-file-pass (for outgoing connections, tls-client-key-file-pass)")

// decrypt decrypts a key in PKCS #8 or legacy PEM format. It returns an unencrypted key unchanged.
func decrypt(key *pem.Block, pass string) (*pem.Block, error) {
	//lint:ignore SA1019 the file is the operator's own; its form is not a matter of choice here
	old := x509.IsEncryptedPEMBlock(key)
	switch {
	case key.Type != "ENCRYPTED PRIVATE KEY" && !old:
		return key, nil
	case pass == "":
		return nil, errNoPassPhrase
	case old:
		//lint:ignore SA1019 as above
		der, err := x509.DecryptPEMBlock(key, []byte(pass))
		return &pem.Block{Type: key.Type, Bytes: der}, err
	}
	der, err := decryptPKCS8(key.Bytes, pass)
	return &pem.Block{Type: "PRIVATE KEY", Bytes: der}, err
}

// authorities returns the CA certificates for verifying peers, as a pool and a list, or nil if none are configured.
func authorities(t *conf.TLS) (pool *x509.CertPool, found Certificates, _ error) {
	if t.CACertFile == "" && t.CACertDir == "" {
		return nil, nil, nil
	}
	pool = x509.NewCertPool()
	add := func(name string) error {
		text, err := readPEM(name)
		for _, der := range certificatesIn(text) {
			if c, err := x509.ParseCertificate(der); err == nil {
				pool.AddCert(c)
				found = append(found, Certificate{Certificate: c, Use: useCA, File: name})
			}
		}
		return err
	}
	if t.CACertFile != "" {
		if err := add(t.CACertFile); err != nil {
			return nil, nil, fmt.Errorf("cannot load tls-ca-cert-file: %w", err)
		}
	}
	if t.CACertDir != "" {
		entries, err := os.ReadDir(t.CACertDir)
		if err != nil {
			return nil, nil, fmt.Errorf("cannot load tls-ca-cert-dir: %w", err)
		}
		for _, e := range entries {
			name := filepath.Join(t.CACertDir, e.Name())
			if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() {
				_ = add(name) // like OpenSSL, skip unreadable files
			}
		}
	}
	if len(found) == 0 {
		return nil, nil, fmt.Errorf("cannot load CA certificates: no certificate in %s", strings.TrimSpace(t.CACertFile+" "+t.CACertDir))
	}
	return pool, found, nil
}
