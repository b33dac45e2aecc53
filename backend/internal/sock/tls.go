package sock

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
)

// tlsConn is a Direct with TLS. crypto/tls only encrypts and decrypts here, and never waits to write: it would
// hold a lock meanwhile that a read on an event loop may need.
type tlsConn struct {
	*tls.Conn
	carrier *Carrier

	writing   sync.Mutex // guards the fields below
	unsent    []byte     // ciphertext that the kernel has not accepted yet
	encrypted int        // how many bytes at the start of the next write a TryWrite has encrypted already
}

// encryptAtOnce bounds the ciphertext that waits for a slow peer.
const encryptAtOnce = 128 << 10

// takeTLS is Take for a TLS connection. It returns nil unless the connection runs over a Carrier.
func takeTLS(conn *tls.Conn) Direct {
	under := conn.NetConn()
	if outer, ok := under.(interface{ NetConn() net.Conn }); ok {
		under = outer.NetConn()
	}
	carrier, ok := under.(*Carrier)
	if !ok || !carrier.take() {
		return nil
	}
	return &tlsConn{Conn: conn, carrier: carrier}
}

func (t *tlsConn) Control(f func(fd int) error) error { return t.carrier.socket.Control(f) }

func (t *tlsConn) TryRead(p []byte) (int, error) { return t.receive(p, t.carrier.socket.TryRead) }

func (t *tlsConn) Read(p []byte) (int, error) { return tlsReader{t, t.carrier.socket.Read}.Read(p) }

func (t *tlsConn) BurstReader() io.Reader { return tlsReader{t, t.carrier.socket.BurstReader().Read} }

// tlsReader waits for plaintext, and gets the ciphertext from read.
type tlsReader struct {
	conn *tlsConn
	read func([]byte) (int, error)
}

func (r tlsReader) Read(p []byte) (int, error) {
	for {
		if n, err := r.conn.receive(p, r.read); n > 0 || err != nil || len(p) == 0 {
			return n, err
		}
	}
}

// receive decrypts the records that have been received. If there are none, it calls read once.
func (t *tlsConn) receive(p []byte, read func([]byte) (int, error)) (n int, err error) {
	if n, err = t.decrypt(p); n > 0 || err != nil {
		return n, err
	}
	t.carrier.next = read
	n, err = t.decrypt(p)
	t.carrier.next = nil
	return n, err
}

// decrypt fills p with the plaintext of all complete records, of which crypto/tls returns one at a time.
func (t *tlsConn) decrypt(p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		var more int
		more, err = t.Conn.Read(p[n:])
		n += more
	}
	if n > 0 || errors.Is(err, ErrNoBytesYet) { // crypto/tls repeats a permanent error
		return n, nil
	}
	return 0, err
}

func (t *tlsConn) TryWrite(p []byte) (n int, err error) {
	t.writing.Lock()
	defer t.writing.Unlock()
	if t.encrypted == 0 {
		if t.encrypted, err = t.Conn.Write(p[:min(len(p), encryptAtOnce)]); err != nil {
			return 0, err
		}
	}
	if err := t.flush(t.carrier.socket.TryWrite); err != nil || len(t.unsent) > 0 {
		return 0, err
	}
	n, t.encrypted = t.encrypted, 0
	return n, nil
}

func (t *tlsConn) Write(p []byte) (int, error) { return t.Writev([][]byte{p}) }

func (t *tlsConn) Writev(pieces [][]byte) (written int, err error) {
	t.writing.Lock()
	defer t.writing.Unlock()
	for _, p := range pieces {
		skip := min(t.encrypted, len(p))
		p, t.encrypted, written = p[skip:], t.encrypted-skip, written+skip
		for len(p) > 0 {
			n, err := t.Conn.Write(p[:min(len(p), encryptAtOnce)])
			if p = p[n:]; err == nil && t.carrier.buffered() >= encryptAtOnce {
				err = t.flush(t.carrier.socket.Write)
			}
			if err != nil {
				return written, err
			}
			written += n
		}
	}
	return written, t.flush(t.carrier.socket.Write)
}

// flush passes all ciphertext to write, and keeps what that does not take.
func (t *tlsConn) flush(write func([]byte) (int, error)) error {
	t.unsent = t.carrier.moveOutput(t.unsent)
	n, err := write(t.unsent)
	t.unsent = t.unsent[:copy(t.unsent, t.unsent[n:])]
	return err
}

// Close sends the alert that announces the end, unless that would have to wait.
func (t *tlsConn) Close() error {
	if t.writing.TryLock() {
		_ = t.CloseWrite()
		_ = t.flush(t.carrier.socket.TryWrite)
		t.writing.Unlock()
	}
	return t.carrier.Close()
}
