package sock

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"
)

// tlsPair returns both ends of a TLS connection with a small send buffer.
func tlsPair(t *testing.T) (Direct, *tls.Conn) {
	public, key, err := ed25519.GenerateKey(nil)
	must(t, err)
	cert, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, key)
	must(t, err)
	dialled, accepted := tcpPair(t)
	own := tls.Client(&Carrier{Conn: dialled}, &tls.Config{InsecureSkipVerify: true})
	peer := tls.Server(accepted, &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{cert}, PrivateKey: key}}})
	shaken := make(chan error, 1)
	go func() { shaken <- peer.Handshake() }()
	must(t, errors.Join(own.Handshake(), <-shaken))
	c := Take(own)
	t.Cleanup(func() { c.Close() })
	must(t, c.SetDeadline(time.Now().Add(time.Minute)))
	return c, peer
}

// A write that found the socket full is continued, by either kind of write, without losing or repeating a byte.
func TestTLSWritesContinueEachOther(t *testing.T) {
	for name, finish := range map[string]func(c Direct, rest []byte) error{
		"Writev": func(c Direct, rest []byte) error {
			_, err := c.Writev([][]byte{rest[:10], rest[10:50_000], rest[50_000:]})
			return err
		},
		"TryWrite": func(c Direct, rest []byte) (err error) {
			for n := 0; len(rest) > 0 && err == nil; rest = rest[n:] {
				n, err = c.TryWrite(rest)
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, peer := tlsPair(t)
			want := make([]byte, 8<<20)
			rand.Read(want)
			rest := want
			for n, err := 1, error(nil); n > 0; rest = rest[n:] {
				n, err = c.TryWrite(rest[:30_000])
				must(t, err)
			}
			finished := make(chan error, 1)
			go func() { finished <- errors.Join(finish(c, rest), c.Close()) }()
			got, err := io.ReadAll(peer)
			must(t, errors.Join(err, <-finished))
			if !bytes.Equal(got, want) {
				t.Errorf("the peer got %d bytes, which differ from the %d that were sent", len(got), len(want))
			}
		})
	}
}

func TestTLSReadsTakeTurns(t *testing.T) {
	c, peer := tlsPair(t)
	p := make([]byte, 4)
	if n, err := c.TryRead(p); n != 0 || err != nil {
		t.Fatalf("TryRead without input: %d, %v", n, err)
	}
	must(t, c.SetReadDeadline(time.Now()))
	if _, err := c.Read(p); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("Read after its deadline: %v", err)
	}
	must(t, c.SetReadDeadline(time.Now().Add(time.Minute)))
	_, err := peer.Write([]byte("one two six "))
	must(t, errors.Join(err, peer.Close()))
	for i, read := range []func([]byte) (int, error){c.Read, c.TryRead, c.BurstReader().Read} {
		if n, err := read(p); err != nil || string(p[:n]) != "one two six "[4*i:][:4] {
			t.Fatalf("read %d: %q, %v", i, p[:n], err)
		}
	}
	if _, err := c.Read(p); err != io.EOF {
		t.Errorf("at the end: %v", err)
	}
}

// Close does not wait for a peer that reads nothing, and ends the write that does.
func TestTLSCloseEndsAWrite(t *testing.T) {
	c, peer := tlsPair(t)
	ended := make(chan error, 1)
	go func() {
		_, err := c.Write(make([]byte, 32<<20))
		ended <- err
	}()
	_, err := peer.Read(make([]byte, 1))
	must(t, errors.Join(err, c.Close()))
	if err := <-ended; !errors.Is(err, net.ErrClosed) {
		t.Errorf("the write ended with %v", err)
	}
}
