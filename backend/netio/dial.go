package netio

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"github.com/panjf2000/gnet/v2"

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

// dialled is the gnet context of an outgoing connection. It carries the callback and the settings of
// Dial to Server.OnOpen.
type dialled struct {
	done  func(*Conn, error) Session
	tls   *tlsState     // nil without TLS
	limit time.Duration // how long sent data may wait for a TCP acknowledgement; 0 uses the system default
}

func (d *dialled) accepted(l *Loop, g gnet.Conn) {
	c := newConn(l, g)
	c.dialled = true
	c.tls = d.tls
	if d.limit > 0 {
		c.endWhenSilent(d.limit)
	}
	if c.session = d.done(c, nil); c.session == nil {
		c.session = refusedSession{}
		c.Close()
	}
	if d.tls != nil {
		c.arrived(nil) // deliver data that arrived with the handshake
	}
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
		ctx := gnet.NewContext(context.Background(), &dialled{done, hidden, opts.Unacknowledged})
		if _, err := enroll(ctx, l.gnet, conn); err != nil {
			conn.Close()
			fail(err)
		}
	}()
}
