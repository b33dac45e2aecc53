package netio

import (
	"io"
	"os"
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

// Resetting is a Session that may still want to act on its input when the connection fails.
type Resetting interface {
	// Reset is called before Closed, while Redeliver and Resume still work.
	Reset(c *Conn)
}

// lingerCheck is how long a closing connection waits for a peer that reads nothing before it discards the
// remaining output.
const lingerCheck = 10 * time.Second

// handle writes to and reads from the socket after epoll has reported events. It closes the connection after an
// error, and at the end of the input unless replies are pending. shared is the loop's read buffer.
func (c *Conn) handle(events uint32, shared []byte) {
	failed := events&(unix.EPOLLERR|unix.EPOLLHUP) != 0
	if failed && events&(readEvents|unix.EPOLLOUT) == 0 || c.Bundled() && (failed || events&unix.EPOLLRDHUP != 0) {
		c.end(io.EOF)
		return
	}
	if !failed && events&unix.EPOLLOUT != 0 {
		c.writeQueued()
	}
	// While the connection moves to another process (frozen), that process reads the input.
	if c.closed || c.yielded || c.Bundled() || !failed && (events&readEvents == 0 || c.halfClosed || c.frozen) {
		return
	}
	switch n, err := c.read(shared); {
	case n > 0, err == unix.EAGAIN, err == unix.EINTR, c.closed:
	case err != nil:
		c.end(os.NewSyscallError("read", err))
	case failed || !c.staysHalfOpen():
		c.end(io.EOF)
	}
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
