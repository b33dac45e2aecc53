package consensus

import (
	"bufio"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"holdfast/backend/netio/resolver"
	"holdfast/backend/protocol"
)

// port is the listener on the raft port. It inspects the first byte of each connection. A connection
// that starts with a raft request is passed to the raft library directly. A connection that first asks
// this sentinel to identify itself (see Greeting) is passed on after that handshake succeeds.
type port struct {
	net.Listener
	handshake   func(*authenticated) (net.Conn, error)
	termsForAny func() terms // for a caller that may still identify itself as any member
	ownTerms    func() terms // for one that does not
	tls         *TLS         // TLS settings; nil if TLS is disabled
	log         *slog.Logger
	refusals    *lastLogged
	strangers   *protocol.Strangers

	accepted chan net.Conn // connections that Accept returns to raft
	closing  chan struct{}
	wg       sync.WaitGroup

	mu   sync.Mutex
	open map[net.Conn]struct{} // all accepted connections, including those passed to raft; nil after Close
}

// firstByteWait is how long a new connection may stay silent. Raft connects only when it has a request
// to send, so its first byte arrives promptly.
const firstByteWait = 10 * time.Second

func (n *Node) newPort(ln net.Listener, handshake func(*authenticated) (net.Conn, error)) *port {
	p := &port{
		Listener: ln, handshake: handshake, tls: n.cfg.TLS, termsForAny: n.termsForAny, ownTerms: n.ownTerms,
		log: n.log, refusals: newLastLogged(), strangers: &n.strangers,
		accepted: make(chan net.Conn), closing: make(chan struct{}), open: map[net.Conn]struct{}{},
	}
	p.wg.Add(1)
	go func() { defer p.wg.Done(); p.serve() }()
	return p
}

func (p *port) serve() {
	for {
		conn, err := p.Listener.Accept()
		if err != nil {
			select {
			case <-p.closing:
				return
			case <-time.After(acceptPause): // probably out of file descriptors; wait for some to be freed
				continue
			}
		}
		p.mu.Lock()
		if p.open == nil {
			conn.Close()
		} else {
			p.open[conn] = struct{}{}
			p.wg.Add(1)
			go func() { defer p.wg.Done(); p.sort(conn) }()
		}
		p.mu.Unlock()
	}
}

const acceptPause = 10 * time.Millisecond

// sort passes a connection to raft, unless its handshake fails.
func (p *port) sort(conn net.Conn) {
	conn.SetDeadline(time.Now().Add(firstByteWait))
	ready, err := p.admit(resolver.SmallWrites(conn))
	if err != nil {
		p.forget(conn)
		return
	}
	conn.SetDeadline(time.Time{})
	select {
	case p.accepted <- &raftConn{Conn: ready, closed: func() { p.forget(conn) }}:
	case <-p.closing:
	}
}

func (p *port) forget(conn net.Conn) {
	conn.Close()
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.open, conn)
}

// raftConn is a connection served by raft. The port closes it at shutdown, which raft would not do.
type raftConn struct {
	net.Conn
	closed func()
}

func (c *raftConn) Close() error {
	defer c.closed()
	return c.Conn.Close()
}

// admit performs the handshakes that the caller starts, and returns the connection for raft to use.
func (p *port) admit(conn net.Conn) (net.Conn, error) {
	c, err := p.authenticate(conn)
	if err != nil {
		return nil, err
	}
	in, first, err := peek(c.Conn)
	if err != nil {
		return nil, err
	}
	c.Conn = &peeked{Conn: c.Conn, in: in}
	var ready net.Conn = c
	if first == greetingRequest[0] {
		ready, err = p.handshake(c)
	} else {
		err = c.restrict(p.ownTerms)
	}
	if why := c.check(); why != nil {
		p.refused(conn, why)
	}
	return ready, err
}

// authenticate performs the TLS and password handshakes, if the caller starts them. It returns an error unless the
// result is enough for some member.
func (p *port) authenticate(conn net.Conn) (*authenticated, error) {
	in, first, err := peek(conn)
	if err != nil {
		return nil, err
	}
	t := p.termsForAny()
	secured, err := p.tls.secure(conn, in, first, t)
	if err != nil {
		p.refused(conn, err)
		return nil, err
	}
	if in, first, err = peek(secured); err != nil {
		return nil, err
	}
	c := newAuthenticated(secured, "", p.termsForAny)
	c.Conn = &peeked{Conn: secured, in: in}
	if first == loginStart {
		c.password, err = t.answer(c.Conn)
	} else {
		err = c.check()
	}
	if err != nil {
		p.refused(conn, err)
	}
	return c, err
}

func peek(conn net.Conn) (in *bufio.Reader, first byte, err error) {
	in = bufio.NewReaderSize(conn, len(greetingRequest))
	b, err := in.Peek(1)
	if err != nil {
		return nil, 0, err
	}
	return in, b[0], nil
}

// refused logs why a connection was refused, once in a while for each host. A caller with another
// password is also reported: it may be a group that still lists this address.
func (p *port) refused(conn net.Conn, why error) {
	host, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	if errors.Is(why, errOtherPassword) {
		p.strangers.Note(host, fmt.Errorf("a sentinel at %s calls this one with another password, and is refused: "+
			"give both the same password, or remove this address from that sentinel's group", host), time.Now())
	}
	if !p.refusals.repeats(host) {
		p.log.Warn("Refused a connection to the raft port", "from", host, "error", why.Error())
	}
}

// Accept returns the next incoming connection for the raft library to serve.
func (p *port) Accept() (net.Conn, error) {
	select {
	case conn := <-p.accepted:
		return conn, nil
	case <-p.closing:
		return nil, net.ErrClosed
	}
}

// Close ends the listener and every connection.
func (p *port) Close() error {
	p.mu.Lock()
	if p.open == nil {
		p.mu.Unlock()
		return nil
	}
	for conn := range p.open {
		conn.Close()
	}
	p.open = nil
	p.mu.Unlock()
	close(p.closing)
	err := p.Listener.Close()
	p.wg.Wait()
	return err
}

// peeked is a connection whose first bytes have been read into a buffer for inspection. Read still
// returns those bytes.
type peeked struct {
	net.Conn
	in *bufio.Reader
}

func (c *peeked) Read(b []byte) (int, error) {
	if c.in == nil {
		return c.Conn.Read(b)
	}
	n, err := c.in.Read(b)
	if c.in.Buffered() == 0 {
		c.in = nil
	}
	return n, err
}
