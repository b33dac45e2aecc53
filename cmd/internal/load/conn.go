package load

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"strconv"
	"time"

	"holdfast/backend/netio/resolver"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// readChunk is the minimum buffer space for a read, in bytes.
const readChunk = 16 << 10

// Conn is one RESP2 connection, for one goroutine that writes and one that
// reads.
type Conn struct {
	net.Conn
	replies resp.Replies
	buf     []byte
	next    int // offset in buf of the first byte that Reply has not returned yet
}

// Login says how to connect. An empty Password skips AUTH, and an empty User means the default user.
type Login struct {
	User, Password string
	TLS            *tls.Config // nil: without TLS
	DB             int
}

// Dial connects to host:port within ctx's deadline, and logs in.
func Dial(ctx context.Context, addr string, as Login) (*Conn, error) {
	var d net.Dialer
	raw, err := d.DialContext(ctx, "tcp", addr)
	if err == nil {
		raw, err = resolver.Default.Secure(ctx, &d, raw, addr, as.TLS)
	}
	if err != nil {
		return nil, err
	}
	c := &Conn{Conn: raw, buf: make([]byte, 0, readChunk)}
	if deadline, ok := ctx.Deadline(); ok {
		c.SetDeadline(deadline)
		defer c.SetDeadline(time.Time{}) // the deadline applies only to the handshake
	}
	for _, words := range as.commands() {
		v, err := c.Do(words...)
		if protocol.TriesDefault(as.User, v.Text) {
			v, err = c.Do("AUTH", "default", as.Password)
		}
		if err != nil || v.Err() != nil {
			c.Close()
			return nil, fmt.Errorf("%s at %s: %w", words[0], addr, cmp.Or(err, v.Err()))
		}
	}
	return c, nil
}

func (as Login) commands() (all [][]string) {
	if as.Password != "" && as.User != "" {
		all = append(all, []string{"AUTH", as.User, as.Password})
	} else if as.Password != "" {
		all = append(all, []string{"AUTH", as.Password})
	}
	if as.DB != 0 {
		all = append(all, []string{"SELECT", strconv.Itoa(as.DB)})
	}
	return all
}

// Reply returns the bytes of the next reply, which are valid until the next
// call. Deadlines are the caller's to set.
func (c *Conn) Reply() ([]byte, error) {
	for {
		n, err := c.replies.Next(c.buf[c.next:])
		if err != nil {
			return nil, err
		}
		if n > 0 {
			reply := c.buf[c.next : c.next+n]
			c.next += n
			return reply, nil
		}
		if err := c.fill(); err != nil {
			return nil, err
		}
	}
}

// fill reads from the connection into c.buf once. It first moves any incomplete reply to the front, so
// the buffer needs room only for the largest reply plus one read.
func (c *Conn) fill() error {
	if c.next > 0 {
		c.buf = c.buf[:copy(c.buf, c.buf[c.next:])]
		c.next = 0
	}
	if cap(c.buf)-len(c.buf) < readChunk {
		c.buf = append(make([]byte, 0, 2*cap(c.buf)+readChunk), c.buf...)
	}
	n, err := c.Read(c.buf[len(c.buf):cap(c.buf)])
	c.buf = c.buf[:len(c.buf)+n]
	if n > 0 {
		return nil
	}
	if err == nil {
		err = io.ErrNoProgress
	}
	return err
}

// Do sends one command and reads one reply. An error reply is returned as the value; the error reports only
// connection failures.
func (c *Conn) Do(args ...string) (resp.Value, error) {
	if _, err := c.Write(resp.AppendCommand(nil, args...)); err != nil {
		return resp.Value{}, err
	}
	reply, err := c.Reply()
	if err != nil {
		return resp.Value{}, err
	}
	return resp.Parse(reply)
}
