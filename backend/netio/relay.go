package netio

import (
	"io"
	"net"

	"golang.org/x/sys/unix"
)

// relayBuffer is the size in bytes of the copy buffer for each direction of a relayed TLS connection.
// It is small because a process may relay thousands of mostly idle connections.
const relayBuffer = 4 << 10

// Relay prepares a TLS connection to be handed over to another process, and reports whether the
// connection can now be handed over.
//
// crypto/tls cannot export its state, so this process has to keep doing the encryption. The
// connection's descriptor is replaced by one end of a Unix socket pair, without affecting the
// connection's Session. Two goroutines copy data between the other end and the TLS connection until
// either side closes. They keep running after Server.Stop; see AwaitRelays.
func (s *Server) Relay(c *Conn) bool {
	if c.tls == nil || c.closed || c.closing || c.halfClosed || c.Unsent() > 0 {
		return c.CanMove()
	}
	remote, err := c.netConn()
	if err != nil {
		return false
	}
	local, err := c.becomeLocal()
	if err != nil {
		remote.Close()
		return false
	}
	remote, c.tls = c.tls.detach(remote), nil
	s.relays.Go(func() { relay(remote, local) })
	s.relays.Go(func() { relay(local, remote) })
	return true
}

// AwaitRelays returns when all relayed connections have ended. It is called after Stop.
func (s *Server) AwaitRelays() { s.relays.Wait() }

// becomeLocal replaces the connection's socket with one end of a new Unix socket pair, keeping the
// descriptor number. It returns the other end of the pair.
func (c *Conn) becomeLocal() (net.Conn, error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer unix.Close(pair[0])
	other, err := connOf(pair[1])
	if err != nil {
		return nil, err
	}
	_ = c.loop.poller.register(unix.EPOLL_CTL_DEL, c) // epoll registers the socket, not its descriptor number, so remove the old socket first
	if err = unix.Dup3(pair[0], c.fd, unix.O_CLOEXEC); err == nil {
		err = c.loop.poller.register(unix.EPOLL_CTL_ADD, c)
	}
	if err != nil {
		other.Close()
		c.Close()
		return nil, err
	}
	return other, nil
}

// relay copies data in one direction between two connections, and then closes the destination. Closing
// it also stops the goroutine that copies in the opposite direction.
func relay(to io.WriteCloser, from io.Reader) {
	defer to.Close()
	_, _ = io.CopyBuffer(to, from, make([]byte, relayBuffer))
}
