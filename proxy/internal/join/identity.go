package join

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"slices"
	"time"

	"holdfast/backend/groupca"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

const (
	fileName   = "joined.pem"
	replyBlock = "HOLDFAST GROUP" // the PEM block with the rest of a sentinel's reply
)

// identity is a proxy's key, and what a sentinel has last given it. It is immutable, and stored as one file, so that a
// crash cannot separate its parts. Until the proxy has joined, it has signed its certificate itself.
type identity struct {
	protocol.JoinReply
	cert    tls.Certificate
	trusted []*x509.Certificate
	text    []byte // of the file
}

// loadIdentity reads the file, or creates it with a new key. The key is on disk before a token is spent on it.
func loadIdentity(file string) (*identity, error) {
	text, err := os.ReadFile(file)
	if errors.Is(err, os.ErrNotExist) {
		if text, err = selfSigned(); err == nil {
			err = conf.WriteAtomic(file, text, 0o600)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, dirAdvice)
	}
	id, err := parseIdentity(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w (%w): delete it, and join with a new token", file, conf.ErrDamaged, err)
	}
	return id, nil
}

func selfSigned() ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{NotBefore: time.Now(), NotAfter: time.Now()}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	return encodeIdentity(key, protocol.JoinReply{Chain: [][]byte{der}})
}

// encodeIdentity puts the key last, so that a truncated file cannot be parsed.
func encodeIdentity(key any, r protocol.JoinReply) ([]byte, error) {
	certs, keyText, err := groupca.Encode(tls.Certificate{Certificate: r.Chain, PrivateKey: key})
	r.Chain = nil
	rest, _ := json.Marshal(r) // no field can fail to marshal
	return withChecksum(slices.Concat(pem.EncodeToMemory(&pem.Block{Type: replyBlock, Bytes: rest}), certs, keyText)), err
}

// checksumPrefix begins the first line, which readers of PEM skip. Releases up to 0.4.0 write none.
const checksumPrefix = "crc32 "

func withChecksum(blocks []byte) []byte {
	return fmt.Appendf(nil, "%s%08x\n%s", checksumPrefix, crc32.ChecksumIEEE(blocks), blocks)
}

func parseIdentity(text []byte) (id *identity, err error) {
	if first, blocks, _ := bytes.Cut(text, []byte("\n")); bytes.HasPrefix(first, []byte(checksumPrefix)) && !bytes.Equal(text, withChecksum(blocks)) {
		return nil, errors.New("wrong checksum")
	}
	id = &identity{text: text}
	if id.cert, err = tls.X509KeyPair(text, text); err != nil {
		return nil, err
	}
	first, _ := pem.Decode(text) // there are blocks, since they made a key pair
	if err := json.Unmarshal(first.Bytes, &id.JoinReply); err != nil {
		return nil, err
	}
	id.trusted, err = x509.ParseCertificates(slices.Concat(id.CAs...))
	return id, err
}

// renewed returns the identity with the same key that a sentinel's reply makes.
func (id *identity) renewed(reply string) (*identity, error) {
	var r protocol.JoinReply
	if err := json.Unmarshal([]byte(reply), &r); err != nil {
		return nil, err
	}
	text, err := encodeIdentity(id.cert.PrivateKey, r)
	if err != nil {
		return nil, err
	}
	return parseIdentity(text)
}

// isFor reports whether the proxy has joined with this token.
func (id *identity) isFor(t protocol.JoinToken) bool {
	return groupca.BearerOf(id.cert.Leaf).Token == t.ID
}

func (id *identity) lifetime() time.Duration {
	return id.cert.Leaf.NotAfter.Sub(id.cert.Leaf.NotBefore) - groupca.Backdate
}
