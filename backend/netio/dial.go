package netio

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"holdfast/backend/netio/resolver"
)

// DialOptions configures an outgoing connection.
type DialOptions struct {
	Timeout time.Duration // covers name lookup and connect; required
	// Unacknowledged is how long sent data may remain without a TCP acknowledgement before the connection
	// fails with ETIMEDOUT. A peer that is only too busy to read is not affected. 0 uses the system default.
	Unacknowledged time.Duration
	// TLS is the TLS configuration, or nil for plain TCP. Timeout also applies to the handshake.
	TLS *tls.Config
}

// Dial connects to addr (host:port) and registers the connection with this loop. It does not block. It calls
// done once, on the loop, with the connection or an error. done returns the connection's session; nil closes
// the connection. With an error the result is ignored.
func (l *Loop) Dial(addr string, opts DialOptions, done func(*Conn, error) Session) {
	fail := func(err error) {
		l.Post(func() { done(nil, fmt.Errorf("cannot connect to %s: %w", addr, err)) })
	}
	go func() { // this goroutine cannot leak: the connect and the TLS handshake each time out
		connecting, cancel := context.WithTimeout(context.Background(), opts.Timeout)
		conn, err := resolver.Default.Dial(connecting, new(net.Dialer), addr)
		cancel()
		if err != nil {
			fail(err)
			return
		}
		var hidden *tlsState
		if opts.TLS != nil {
			life, cancel := context.WithTimeout(context.Background(), opts.Timeout)
			hidden, err = tlsHandshake(life, conn, func(c net.Conn) *tls.Conn { return resolver.TLSClient(c, addr, opts.TLS) })
			if err != nil {
				conn.Close()
				conn, err = resolver.Default.FallBack(life, new(net.Dialer), addr, opts.TLS, err)
			}
			cancel()
			if err != nil {
				fail(err)
				return
			}
		}
		if err := l.enroll(conn, func(c *Conn) {
			c.dialled, c.tls = true, hidden
			c.startDialled(opts.Unacknowledged, done)
		}); err != nil {
			fail(err)
		}
	}()
}

// SetSession passes the connection to another session of its loop. The previous one is not told.
func (c *Conn) SetSession(s Session) { c.session = s }

// startDialled gives an outgoing connection its session. limit is DialOptions.Unacknowledged.
func (c *Conn) startDialled(limit time.Duration, done func(*Conn, error) Session) {
	c.watchPeer(limit)
	if c.session = done(c, nil); c.session == nil {
		c.session = refusedSession{}
		c.Close()
	}
	if c.tls != nil {
		c.arrived(nil) // deliver data that arrived with the handshake
	}
}
