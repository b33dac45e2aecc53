package election

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"time"

	"holdfast/backend/acl"
	"holdfast/backend/resp"
)

// conn is one client connection. Its goroutine reads requests and writes the
// replies; events are written by a second one once it subscribes, so that a
// client that does not read never holds up the others.
type conn struct {
	server *server
	nc     net.Conn
	id     int64
	since  time.Time

	in       resp.Requests
	buf      []byte
	out      []byte // replies of the requests read so far
	proto    int
	user     *acl.User // changed under server.mu, like authed and name
	authed   bool
	name     string
	tracking bool // asked for
	closing  bool // after the replies written

	knowsProgress bool // the peer has declared protocol.CapProgress

	write    sync.Mutex // of nc
	channels map[string]bool
	patterns map[string]bool
	events   chan [2]string // to the event goroutine; nil until it subscribes
	quit     chan struct{}  // ends it
	feeding  sync.WaitGroup

	subs sync.Mutex // of channels and patterns
}

func (c *conn) serve() {
	defer c.end()
	if !c.tlsHandshake() {
		return
	}
	chunk := make([]byte, 4096)
	for !c.closing {
		args, n, err := c.in.Next(c.buf)
		switch {
		case err != nil:
			c.out = resp.AppendError(c.out, "ERR "+err.Error())
			c.flush()
			return
		case n > 0:
			if len(args) > 0 {
				c.dispatch(args)
			}
			c.buf = c.buf[n:]
			continue
		}
		if !c.flush() || len(c.buf) > maxRequest {
			return
		}
		if d := c.server.s.settings.Config().Timeout; d > 0 && !c.subscribed() {
			c.nc.SetReadDeadline(time.Now().Add(d))
		}
		got, err := c.nc.Read(chunk)
		if err != nil {
			return
		}
		c.server.counters.reads.Add(1)
		c.server.counters.in.Add(int64(got))
		c.buf = append(append([]byte(nil), c.buf...), chunk[:got]...)
	}
	c.flush()
}

// tlsHandshake does the handshake of a TLS connection.
func (c *conn) tlsHandshake() bool {
	secret, ok := c.nc.(*tls.Conn)
	if !ok {
		return true
	}
	ctx, cancel := context.WithTimeout(context.Background(), tlsHandshakeTimeout)
	defer cancel()
	err := secret.HandshakeContext(ctx)
	if err != nil {
		c.server.s.log.Info("Error accepting a client connection: "+err.Error(), "addr", c.nc.RemoteAddr().String())
	}
	return err == nil
}

// flush writes the replies.
func (c *conn) flush() bool {
	if len(c.out) == 0 {
		return true
	}
	ok := c.send(c.out)
	c.out = c.out[:0]
	return ok
}

func (c *conn) send(b []byte) bool {
	c.write.Lock()
	defer c.write.Unlock()
	c.nc.SetWriteDeadline(time.Now().Add(writeTimeout))
	n, err := c.nc.Write(b)
	c.server.counters.writes.Add(1)
	c.server.counters.out.Add(int64(n))
	return err == nil
}

func (c *conn) end() {
	c.server.s.events.unsubscribe(c)
	c.nc.Close()
	if c.quit != nil {
		close(c.quit)
		c.feeding.Wait()
	}
	c.server.forget(c)
}

func (c *conn) fail(text string) {
	c.server.counters.errors.Add(1)
	c.out = resp.AppendError(c.out, text)
}

// lines replies simple strings, as HELP does.
func (c *conn) lines(all []string) {
	c.out = resp.AppendArray(c.out, len(all))
	for _, l := range all {
		c.out = resp.AppendSimple(c.out, l)
	}
}

func (c *conn) bulks(all []string) {
	c.out = resp.AppendArray(c.out, len(all))
	for _, s := range all {
		c.out = resp.AppendBulkString(c.out, s)
	}
}

func (c *conn) ok() { c.out = resp.AppendSimple(c.out, "OK") }
