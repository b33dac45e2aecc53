package netio

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"time"

	"holdfast/backend/internal/sock"
	"holdfast/backend/netio/bufpool"
)

// tlsState is the TLS state of one connection. It does no I/O: decrypt takes ciphertext from the socket, and
// Write leaves ciphertext in wire.out. Its tls.Conn runs on top of a tlsWire.
type tlsState struct {
	*tls.Conn
	wire  *tlsWire
	began time.Time // see Conn.HandshakeBegan
}

// tlsWire is the transport under a tls.Conn. During the handshake and after Detach it is the real connection
// and may block. In between it is a pair of buffers, and reading an empty buffer returns a temporary error,
// from which crypto/tls can resume.
type tlsWire struct {
	net.Conn        // the underlying socket; nil while the event loop does the I/O
	in, out  []byte // received and outgoing ciphertext

	largestInput int // most bytes that were decrypted at once
}

// NetConn returns the socket, for sock.Take.
func (w *tlsWire) NetConn() net.Conn { return w.Conn }

func (w *tlsWire) Read(p []byte) (int, error) {
	if len(w.in) > 0 {
		n := copy(p, w.in)
		w.in = w.in[n:]
		return n, nil
	}
	if w.Conn != nil {
		return w.Conn.Read(p)
	}
	return 0, sock.ErrNoBytesYet
}

func (w *tlsWire) Write(p []byte) (int, error) {
	if w.Conn != nil {
		return w.Conn.Write(p)
	}
	w.out = append(w.out, p...)
	return len(p), nil
}

func (w *tlsWire) Close() error {
	if w.Conn != nil {
		return w.Conn.Close()
	}
	return nil
}

func (w *tlsWire) SetWriteDeadline(t time.Time) error {
	if w.Conn != nil {
		return w.Conn.SetWriteDeadline(t)
	}
	return nil // tls.Conn sets a deadline when it sends close_notify
}

// tlsHandshake performs the TLS handshake on conn. side creates the client or server tls.Conn. The
// returned state no longer uses conn, so that an event loop can take over the socket.
func tlsHandshake(ctx context.Context, conn net.Conn, side func(net.Conn) *tls.Conn) (*tlsState, error) {
	w := &tlsWire{Conn: conn}
	s := &tlsState{Conn: side(w), wire: w}
	if err := s.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	w.Conn = nil
	return s, nil
}

// plaintextBuffers pools the buffers for decrypted input, which is needed only until it has been
// passed to the session.
var plaintextBuffers = sync.Pool{New: func() any { b := make([]byte, 0, 64<<10); return &b }}

// decrypt decrypts the ciphertext in its second argument and appends the plaintext to out. An
// incomplete TLS record is buffered until the next call. After an error, no more input can be read.
func (s *tlsState) decrypt(out, in []byte) ([]byte, error) {
	s.wire.in, s.wire.largestInput = in, max(s.wire.largestInput, len(in))
	for {
		if cap(out)-len(out) < 16<<10 {
			out = append(make([]byte, 0, 2*cap(out)+16<<10), out...)
		}
		n, err := s.Conn.Read(out[len(out):cap(out)])
		out = out[:len(out)+n]
		if errors.Is(err, sock.ErrNoBytesYet) {
			s.wire.in = nil
			return out, nil
		}
		if err != nil {
			s.wire.in = nil
			return out, err
		}
	}
}

// discardOutput removes the first n bytes of the ciphertext that is to be written.
func (w *tlsWire) discardOutput(n int) {
	w.out = w.out[:copy(w.out, w.out[n:])]
	if len(w.out) == 0 && cap(w.out) >= bufpool.MinSize {
		bufpool.Put(w.out)
		w.out = nil
	}
}

// reserveOutput makes room for the ciphertext of n bytes, which crypto/tls writes record by record.
func (w *tlsWire) reserveOutput(n int) { w.out = bufpool.Grow(w.out, n+n/32) }

// detach switches the TLS session to blocking I/O on conn and returns it, for use by a goroutine.
// Ciphertext that has already been received is read first.
func (s *tlsState) detach(conn net.Conn) net.Conn {
	s.wire.Conn = &sock.Carrier{Conn: conn}
	return s.Conn
}
