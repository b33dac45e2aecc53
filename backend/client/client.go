package client

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"holdfast/backend/netio/resolver"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// Defaults for unset Options.
const (
	DefaultTimeout  = 5 * time.Second // per operation, if its context has no deadline
	DefaultMaxReply = 64 << 20        // maximum size of one reply, in bytes
	readChunk       = 4 << 10
	maxKeptBuffer   = 64 << 10 // a larger buffer is released once it is empty
)

// ErrClosed is returned by every call on a closed connection. The error text also says why the
// connection was closed.
var ErrClosed = errors.New("connection closed")

// Options configures a connection. The zero value is a plain connection without authentication.
type Options struct {
	User     string             // user name for AUTH; empty means the default user
	Password string             // password for AUTH; if empty, no AUTH is sent
	TLS      *tls.Config        // TLS settings, or nil for plain TCP; ServerName defaults to the dialed host
	Timeout  time.Duration      // limit for each operation whose context has no deadline; 0 means DefaultTimeout
	MaxReply int                // maximum size of one reply in bytes; 0 means DefaultMaxReply
	OnPush   func(v resp.Value) // called for each push message during Do and Receive; if nil, pushes are dropped

	SmallPackets bool // the connection must also work where large packets are dropped
	Check        bool // the connection is one of Holdfast's own checks, and begins with protocol.CheckMark
}

// Conn is one connection. It is not safe for concurrent use, except for Close and Interject.
type Conn struct {
	nc       net.Conn
	again    *os.File // duplicate of the socket's file descriptor, used by Ended; nil until Ended is called
	opt      Options
	parser   resp.Replies
	unsent   []byte // requests that are not written yet
	received []byte // bytes that were read
	consumed int    // length of the prefix of c.received that has already been parsed
	broken   error  // the error that made the connection unusable, or nil
	pending  int    // requests, written or not, whose replies were not received

	interjecting sync.Mutex
}

// keepAlive tells a connection that only listens, as for a proxy's settings, that its other end is gone. A reset is
// sent only once, and may be lost. The kernel gives up after 150 seconds, as with the defaults of package net.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 2 * time.Second, Interval: 2 * time.Second, Count: 75}

// Dial connects to addr (host:port), does the TLS handshake and the AUTH that opt asks for, all
// before ctx's deadline or within opt.Timeout.
func Dial(ctx context.Context, addr string, opt Options) (*Conn, error) {
	ctx, cancel := withDefaultTimeout(ctx, opt)
	defer cancel()
	d := net.Dialer{KeepAliveConfig: keepAlive}
	if opt.SmallPackets {
		d.Control = resolver.SmallSegments
	}
	nc, err := resolver.Default.Dial(ctx, &d, addr)
	if err != nil {
		return nil, err
	}
	if nc, err = resolver.Default.Secure(ctx, &d, resolver.SmallWrites(nc), addr, opt.TLS); err != nil {
		return nil, fmt.Errorf("client: TLS with %s: %w", addr, protocol.TLSError{Err: err})
	}
	c := New(nc, opt)
	if _, err := c.LogIn(ctx, opt.User, opt.Password); err != nil {
		c.Close()
		return nil, fmt.Errorf("client: AUTH at %s: %w", addr, err)
	}
	return c, nil
}

// New wraps an open connection. It sends nothing.
func New(nc net.Conn, opt Options) *Conn {
	if opt.MaxReply <= 0 {
		opt.MaxReply = DefaultMaxReply
	}
	c := &Conn{nc: nc, opt: opt}
	if opt.Check {
		c.unsent = []byte(protocol.CheckMark)
	}
	return c
}

// LogIn sends AUTH, unless the password is empty. If the server refuses protocol.GroupUser, it tries the default user.
func (c *Conn) LogIn(ctx context.Context, user, password string) (resp.Value, error) {
	switch {
	case password == "":
		return resp.Value{}, nil
	case user == "":
		return c.Do(ctx, "AUTH", password)
	}
	v, err := c.Do(ctx, "AUTH", user, password)
	if protocol.TriesDefault(user, v.Text) {
		return c.Do(ctx, "AUTH", "default", password)
	} else if user == protocol.GroupUser && strings.HasPrefix(v.Text, "ERR wrong number") { // a server without ACLs
		return c.Do(ctx, "AUTH", password)
	}
	return v, err
}

// SameHost reports whether the peer is on this machine: it has a loopback address, or the same address as this end.
func (c *Conn) SameHost() bool {
	there := c.RemoteHost()
	return there != "" && there == c.LocalHost() || net.ParseIP(there).IsLoopback()
}

// LocalHost returns the address of this end, without its port.
func (c *Conn) LocalHost() string {
	host, _, _ := net.SplitHostPort(c.nc.LocalAddr().String())
	return host
}

// RemoteHost returns the IP address of the other end.
func (c *Conn) RemoteHost() string {
	host, _, _ := net.SplitHostPort(c.nc.RemoteAddr().String())
	return host
}

// Do sends one request and returns its reply. It returns an error reply both as the value and
// as a resp.Error. After any other error the connection is closed, and whether the server
// executed the request is unknown.
func (c *Conn) Do(ctx context.Context, args ...string) (resp.Value, error) {
	if c.broken != nil {
		return resp.Value{}, c.broken
	}
	if c.pending > 0 {
		return resp.Value{}, fmt.Errorf("client: Do with %d replies of a pipeline not received; call Receive for each of them first", c.pending)
	}
	c.Send(args...)
	return c.Receive(ctx)
}

// Send buffers a request. Flush and Receive write it.
func (c *Conn) Send(args ...string) {
	c.unsent = resp.AppendCommand(c.unsent, args...)
	c.pending++
}

// Tell buffers a request for which no reply is expected, such as UNSUBSCRIBE in RESP3, which is
// answered with push messages only.
func (c *Conn) Tell(args ...string) { c.unsent = resp.AppendCommand(c.unsent, args...) }

// Interject writes a request while another goroutine only calls Receive. That goroutine gets the reply, or an error
// if the write fails.
func (c *Conn) Interject(args ...string) {
	c.interjecting.Lock()
	defer c.interjecting.Unlock()
	c.nc.SetWriteDeadline(time.Now().Add(c.timeout())) // that of the last Receive may have passed
	if _, err := c.nc.Write(resp.AppendCommand(nil, args...)); err != nil {
		c.nc.Close()
	}
}

// Flush writes the buffered requests.
func (c *Conn) Flush(ctx context.Context) error {
	if c.broken != nil {
		return c.broken
	}
	if len(c.unsent) == 0 {
		return nil
	}
	release := c.setDeadline(ctx)
	_, err := c.nc.Write(c.unsent)
	release()
	c.unsent = c.unsent[:0]
	if err != nil {
		return c.closeWith(ctx, "write", err)
	}
	return nil
}

// Receive flushes and returns the reply to the oldest pending request, as Do does. It waits for a reply even
// if no request is pending, which is how a RESP2 subscriber reads messages.
func (c *Conn) Receive(ctx context.Context) (resp.Value, error) {
	if err := c.Flush(ctx); err != nil {
		return resp.Value{}, err
	}
	if !bytes.HasPrefix(c.received[c.consumed:], []byte("+OK\r\n")) { // in a long pipeline, the deadline would cost more than such a reply
		defer c.setDeadline(ctx)()
	}
	for {
		v, err := c.readFrame()
		if err != nil {
			return resp.Value{}, c.closeWith(ctx, "read", err)
		}
		if v.Kind == '>' {
			if c.opt.OnPush != nil {
				c.opt.OnPush(v)
			}
			continue
		}
		c.pending = max(0, c.pending-1)
		return v, v.Err()
	}
}

// readFrame returns the next reply or push frame.
func (c *Conn) readFrame() (resp.Value, error) {
	for {
		n, err := c.parser.Next(c.received[c.consumed:])
		if err != nil {
			return resp.Value{}, err
		}
		size := n
		if n == 0 {
			size = len(c.received) - c.consumed // bytes of the frame received so far
		}
		if size > c.opt.MaxReply {
			return resp.Value{}, fmt.Errorf("a reply exceeds %d bytes", c.opt.MaxReply)
		}
		if n > 0 {
			v, err := resp.Parse(c.received[c.consumed : c.consumed+n])
			c.discard(n)
			return v, err
		}
		if err := c.readMore(); err != nil {
			return resp.Value{}, err
		}
	}
}

func (c *Conn) discard(n int) {
	c.consumed += n
	if c.consumed < len(c.received) {
		return
	}
	c.received, c.consumed = c.received[:0], 0
	if cap(c.received) > maxKeptBuffer {
		c.received = nil
	}
}

// readMore reads from the connection once. It moves an unfinished frame to the front of the
// buffer before it makes the buffer larger, so that the buffer of a long-lived connection does
// not grow without need.
func (c *Conn) readMore() error {
	if c.consumed > 0 && cap(c.received)-len(c.received) < readChunk {
		c.received = c.received[:copy(c.received, c.received[c.consumed:])]
		c.consumed = 0
	}
	if free := cap(c.received) - len(c.received); free < readChunk {
		grown := make([]byte, len(c.received), max(2*cap(c.received), len(c.received)+readChunk))
		copy(grown, c.received)
		c.received = grown
	}
	n, err := c.nc.Read(c.received[len(c.received):cap(c.received)])
	c.received = c.received[:len(c.received)+n]
	if n > 0 {
		return nil
	}
	return err
}

// setDeadline applies ctx's deadline, or the default timeout, to the connection, and interrupts any
// read or write when ctx is canceled. The returned function stops watching ctx.
func (c *Conn) setDeadline(ctx context.Context) (release func()) {
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(c.timeout())
	}
	c.nc.SetDeadline(deadline)
	if ctx.Done() == nil {
		return func() {}
	}
	done := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		c.nc.SetDeadline(time.Unix(1, 0))
		close(done)
	})
	return func() {
		if !stop() {
			<-done // wait for the running callback, or the deadline that it sets could fail the next call
		}
	}
}

func (c *Conn) timeout() time.Duration { return timeoutOf(c.opt) }

func timeoutOf(opt Options) time.Duration {
	if opt.Timeout > 0 {
		return opt.Timeout
	}
	return DefaultTimeout
}

func withDefaultTimeout(ctx context.Context, opt Options) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, timeoutOf(opt))
}

// closeWith closes the connection and records the cause.
func (c *Conn) closeWith(ctx context.Context, doing string, err error) error {
	switch {
	case ctx.Err() != nil:
		err = fmt.Errorf("%w (%w)", err, ctx.Err())
	case errors.Is(err, os.ErrDeadlineExceeded): // the connection's timer may fire ahead of ctx's
		err = fmt.Errorf("%w (%w)", err, context.DeadlineExceeded)
	}
	err = fmt.Errorf("client: %s %s: %w", doing, c.Addr(), err)
	if c.broken == nil {
		c.broken = fmt.Errorf("%w after: %w", ErrClosed, err)
	}
	c.Close()
	return err
}

// Broken returns why the connection cannot be used any more; nil while it can.
func (c *Conn) Broken() error { return c.broken }

// Pending returns how many requests have no reply yet.
func (c *Conn) Pending() int { return c.pending }

// Addr returns the address of the peer.
func (c *Conn) Addr() string {
	if a := c.nc.RemoteAddr(); a != nil {
		return a.String()
	}
	return "unknown peer"
}

// Close closes the connection. A call in progress in another goroutine fails.
func (c *Conn) Close() error {
	if c.again != nil {
		c.again.Close()
	}
	return c.nc.Close()
}
