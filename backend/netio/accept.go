package netio

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"time"

	"holdfast/backend/netio/resolver"
)

// netListener is a listener whose clients a goroutine accepts: for TLS, and for Unix sockets.
type netListener struct {
	net.Listener
	server    *Server
	scheme    string
	accepting sync.WaitGroup
}

func (l *netListener) start()              { l.accepting.Go(l.accept) }
func (l *netListener) share() (int, error) { return ShareListener(l.Listener) }
func (l *netListener) wait()               { l.accepting.Wait() }

// accept passes clients to the loops until the listener is closed.
func (l *netListener) accept() {
	s, arriving := l.server, make(chan struct{}, turnAccepts)
	for {
		conn, err := l.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			s.acceptFailed(err)
			time.Sleep(acceptRetry)
		case l.scheme == "tls":
			s.acceptTLS(conn, s.opts.TLS())
		case l.scheme == "group":
			s.acceptTLS(conn, s.opts.Group.LinksAndTokens())
		default: // waiting for the loop here would admit only one client in each of its iterations
			arriving <- struct{}{}
			l.accepting.Go(func() {
				s.assign(conn, s.greet)
				<-arriving
			})
		}
	}
}

// acceptRetry is the pause after accept has failed. The process is probably out of descriptors, and some may be
// closed meanwhile. Waiting clients stay in the kernel's accept queue.
const acceptRetry = 10 * time.Millisecond

func (s *Server) acceptFailed(err error) {
	s.opts.Log.Warn("Error accepting a client connection: " + err.Error())
}

// assign passes a client to the next loop, and waits until start has run there.
func (s *Server) assign(conn net.Conn, start func(*Conn)) {
	if err := s.nextLoop().enroll(conn, start); err != nil {
		s.acceptFailed(err)
	}
}

// greet gives a new client its session.
func (s *Server) greet(c *Conn) {
	if c.session = s.opts.Accept(c); c.session == nil {
		c.session = refusedSession{}
		c.CloseAfterWrite()
	}
}

// Limits on TLS handshakes, which are cheap for a client to start and expensive for the server. To keep
// stalled handshakes from locking others out, the timeout is shorter once half of the slots are in use.
const (
	maxHandshakes    = 512 // concurrent handshakes; further clients wait in the accept queue
	handshakeTimeout = 10 * time.Second
	hurriedTimeout   = 2 * time.Second
)

// acceptTLS does the TLS handshake of a client in a goroutine, and then passes the client to a
// loop.
func (s *Server) acceptTLS(conn net.Conn, cfg *tls.Config) {
	if cfg == nil { // the port is about to close
		conn.Close()
		return
	}
	KeepAlive(conn, s.keepAliveIdle())
	began := time.Now()
	s.handshaking <- struct{}{}
	most := handshakeTimeout
	if len(s.handshaking) > maxHandshakes/2 {
		most = hurriedTimeout
	}
	s.accepting.Go(func() {
		defer func() { <-s.handshaking }()
		life, cancel := context.WithTimeout(s.untilStop, most)
		defer cancel()
		var secret *tlsState // stays nil for a plain client that is admitted
		if admit(life, conn, cfg, s.opts.Log, func() (err error) {
			secret, err = tlsHandshake(life, resolver.SmallWrites(conn), func(c net.Conn) *tls.Conn { return tls.Server(c, cfg) })
			return err
		}) != nil {
			conn.Close()
			return
		}
		s.assign(conn, func(c *Conn) {
			if c.tls = secret; secret != nil {
				secret.began = began
			}
			if s.greet(c); secret != nil {
				c.arrived(nil) // deliver data that arrived together with the end of the handshake
			}
		})
	})
}

// HandshakeBegan returns when a TLS connection was accepted, and the zero time for any other.
func (c *Conn) HandshakeBegan() time.Time {
	if c.tls == nil {
		return time.Time{}
	}
	return c.tls.began
}
