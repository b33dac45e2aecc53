// Package nodeconn has the blocking connections on which the proxy's background goroutines talk to nodes.
// The event loops never use them.
package nodeconn

import (
	"context"
	"crypto/tls"

	"holdfast/backend/client"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/discovery"
)

// Dialer connects to the nodes of the proxy's back end, and refuses those of another group. It is safe for
// concurrent use.
type Dialer struct {
	Own     Credentials // with which the proxy logs in for its own requests
	TLS     *tls.Config // nil for plain TCP
	Source  *discovery.Source
	Version GroupVersion // as the master last reported it, on any connection
}

// To returns a connection to the node at addr that is not open yet.
func (d *Dialer) To(addr string, as Credentials) *Conn { return &Conn{Addr: addr, dialer: d, as: as} }

// Dial connects to a node as the proxy's own user. The caller owns the connection.
func (d *Dialer) Dial(ctx context.Context, addr string) (*client.Conn, error) {
	c := d.To(addr, d.Own)
	err := c.Connect(ctx)
	return c.conn, err
}

// Conn is a connection to a node. It connects on first use and reconnects after an error. It is not safe for
// concurrent use.
type Conn struct {
	Addr  string
	Hello protocol.HelloReply // the node's reply to HOLDFAST HELLO; set only for the proxy's own user

	dialer *Dialer
	as     Credentials
	conn   *client.Conn // nil while disconnected
}

// Do sends one request and returns its reply, all before ctx's deadline.
func (c *Conn) Do(ctx context.Context, args ...string) (resp.Value, error) {
	if err := c.Connect(ctx); err != nil {
		return resp.Value{}, err
	}
	return c.conn.Do(ctx, args...)
}

// Receive returns a further reply to the last request.
func (c *Conn) Receive(ctx context.Context) (resp.Value, error) { return c.conn.Receive(ctx) }

// Client returns the connection that Connect has opened.
func (c *Conn) Client() *client.Conn { return c.conn }

// IsOpen reports whether the last use of the connection has left it intact.
func (c *Conn) IsOpen() bool { return c.conn != nil && c.conn.Broken() == nil }

// Connect connects and logs in, unless the connection is open.
func (c *Conn) Connect(ctx context.Context) error {
	if c.IsOpen() {
		return nil
	}
	c.conn = nil
	if c.as.ByCertificate {
		return c.connectByCertificate(ctx)
	}
	conn, err := client.Dial(ctx, c.Addr, client.Options{User: c.dialer.Source.UserFor(c.as.User), Password: c.as.Pass, TLS: c.dialer.TLS})
	if err != nil {
		return err
	}
	if c.as.Login && c.as.Pass == "" { // Dial skips AUTH for an empty password
		_, err = conn.Do(ctx, c.as.AuthArgs()...)
	} else if !c.as.Login && c.as != c.dialer.Own && c.dialer.TLS != nil {
		_, _ = conn.Do(ctx, "RESET") // an anonymous client must not get the user that the proxy's certificate may name
	}
	if err == nil {
		err = c.checkGroup(ctx, conn)
	}
	if err != nil {
		conn.Close()
		return err
	}
	c.conn = conn
	return nil
}

// connectByCertificate connects as the proxy's own user, and then switches to the client's.
func (c *Conn) connectByCertificate(ctx context.Context) error {
	own := c.dialer.To(c.Addr, c.dialer.Own)
	err := own.Connect(ctx)
	if err == nil && !own.Hello.Can(protocol.CapLogin) {
		err = resp.Error(NoCertificateLogin)
	} else if err == nil {
		_, err = own.Do(ctx, c.as.AuthArgs()...)
	}
	if err != nil {
		own.Close()
	}
	c.conn = own.conn
	return err
}

// checkGroup returns an error if the address leads to a node of another group. It asks as the proxy's
// own user, since a client's user may lack the right.
func (c *Conn) checkGroup(ctx context.Context, conn *client.Conn) error {
	d := c.dialer
	if c.as == d.Own {
		v, _ := conn.Do(ctx, protocol.HelloArgs(true, false)...) // identifying as a proxy also hides this connection's commands from MONITOR
		c.Hello, _ = protocol.ParseHelloReply(v)                 // empty from a plain Redis
		d.Version.NoteHello(c.Hello)
		return d.Source.CheckNode(c.Addr, c.Hello)
	}
	if d.Source.GroupID() == "" {
		return nil
	}
	own := d.To(c.Addr, d.Own)
	defer own.Close()
	if err := own.Connect(ctx); discovery.IsOtherGroup(err) {
		return err
	}
	return nil
}

// Close closes the connection, if there is one. The next request opens another.
func (c *Conn) Close() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}
