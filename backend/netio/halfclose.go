package netio

import (
	"time"

	"golang.org/x/sys/unix"
)

// Ending is a Session that may still have replies for a peer that has half-closed the connection, as `printf
// … | nc -N` does. Other sessions are closed at EOF, once their output is written. A dead peer is
// indistinguishable from a half-closed one until a write fails.
type Ending interface {
	// Ended is called once, after all input was passed to Data. It returns true to keep the connection open;
	// the session must then call CloseAfterWrite after its last reply.
	Ended(c *Conn) (stay bool)
}

// lingerCheck is how long a closing connection waits for a peer that reads nothing before it discards the
// remaining output.
const lingerCheck = 10 * time.Second

// read reads once from the socket of c. It replaces gnet's read, which closes the connection at EOF
// even if replies are pending. It returns false if gnet should handle the event and close the
// connection: after an error, or at EOF with no replies pending.
func (p *poller) read(c *Conn) (done bool) {
	if c.halfClosed || c.frozen { // if the connection is moving to another process (frozen), that process reads the input
		return true
	}
	switch n, err := c.read(p.input); {
	case n > 0, err == unix.EAGAIN, err == unix.EINTR, c.closed:
		return true
	case err != nil:
		c.readError = err // gnet's own read will not see this error
		return false
	}
	return c.staysHalfOpen()
}

// halfCloseTLS is called when TLS reports that the peer sends no more. The peer can still
// receive, as after the half-close of a socket.
func (c *Conn) halfCloseTLS() {
	if !c.closing && !c.closed && !c.staysHalfOpen() {
		c.CloseAfterWrite()
	}
}

// staysHalfOpen asks the session, once, at the end of the input, whether the connection is to
// stay open.
func (c *Conn) staysHalfOpen() bool {
	if c.dialled {
		return false
	}
	c.loop.enter()
	defer c.loop.leave()
	if s, ok := c.session.(Ending); !ok || c.closing || !s.Ended(c) {
		if c.Unsent() == 0 || c.dropsOutput {
			return false
		}
		c.CloseAfterWrite()
	}
	c.halfClosed = true
	c.updateEvents()
	return true
}

// linger keeps a closing connection open until the kernel has accepted all output, as long as the peer keeps reading.
func (c *Conn) linger() {
	if !c.isLingering {
		c.isLingering = true
		c.giveUpWhenStuck(c.Untaken())
	}
	c.updateEvents()
}

func (c *Conn) giveUpWhenStuck(before int) {
	c.loop.After(lingerCheck, func() {
		switch left := c.Untaken(); {
		case c.closed:
		case left == before:
			c.Close()
		default:
			c.giveUpWhenStuck(left)
		}
	})
}
