package sock

import (
	"errors"
	"net"
	"sync"
)

// Carrier is a TCP connection under a tls.Conn, which Take can convert later. Until then it passes every call on.
// Afterwards it no longer waits: it reads only when told to, and collects the output.
type Carrier struct {
	net.Conn
	socket *Conn                     // nil before Take
	next   func([]byte) (int, error) // does the next read; if nil, that returns ErrNoBytesYet

	mu  sync.Mutex
	out []byte
}

// ErrNoBytesYet is the result of a read that would have to wait. It is temporary, so crypto/tls can resume.
var ErrNoBytesYet error = noBytesYet{}

type noBytesYet struct{}

func (noBytesYet) Error() string   { return "no bytes yet" }
func (noBytesYet) Timeout() bool   { return true }
func (noBytesYet) Temporary() bool { return true }

func (c *Carrier) take() bool {
	if c.socket = takeTCP(c.Conn); c.socket != nil {
		c.Conn = c.socket
	}
	return c.socket != nil
}

// Read implements net.Conn.
func (c *Carrier) Read(p []byte) (n int, err error) {
	if c.socket == nil {
		return c.Conn.Read(p)
	}
	if read := c.next; read != nil {
		c.next = nil
		n, err = read(p)
	}
	if n == 0 && err == nil {
		err = ErrNoBytesYet
	}
	return n, err
}

// Write implements net.Conn.
func (c *Carrier) Write(p []byte) (int, error) {
	if c.socket == nil {
		return c.Conn.Write(p)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.out) > 4*encryptAtOnce { // only the answers to key updates are not sent at once
		return 0, errors.New("the peer asks for too many TLS key updates")
	}
	c.out = append(c.out, p...)
	return len(p), nil
}

func (c *Carrier) buffered() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.out)
}

// moveOutput appends the collected output to b.
func (c *Carrier) moveOutput(b []byte) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(b) == 0 {
		b, c.out = c.out, b
		return b
	}
	b, c.out = append(b, c.out...), c.out[:0]
	return b
}
