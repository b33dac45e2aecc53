package consensus

import (
	"bufio"
	"log/slog"
	"net"
	"sync"
	"time"
)

// port is the listener of raft. It looks at the first byte of each connection: raft gets those
// that are its own, and those that begin with a greeting once their handshake has succeeded.
type port struct {
	net.Listener
	handshake func(net.Conn) (net.Conn, error)
	tls       *TLS // nil: none
	log       *slog.Logger
	refusals  *lastLogged

	accepted chan net.Conn // for raft
	closing  chan struct{}
	wg       sync.WaitGroup

	mu   sync.Mutex
	open map[net.Conn]struct{} // accepted connections, those of raft too; nil after Close
}

// firstByteWait is how long a connection may stay silent. Raft connects when it has a request.
const firstByteWait = 10 * time.Second

func (n *Node) newPort(ln net.Listener) *port {
	p := &port{Listener: ln, handshake: n.acceptMember, tls: n.cfg.TLS, log: n.log, refusals: newLastLogged(), accepted: make(chan net.Conn), closing: make(chan struct{}), open: map[net.Conn]struct{}{}}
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
			case <-time.After(acceptPause): // out of descriptors: others may free some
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
	ready, greets, err := p.identify(conn)
	if err == nil && greets {
		ready, err = p.handshake(ready)
	}
	if err != nil {
		p.forget(conn)
		return
	}
	conn.SetDeadline(time.Time{})
	select {
	case p.accepted <- &ofRaft{Conn: ready, closed: func() { p.forget(conn) }}:
	case <-p.closing:
	}
}

func (p *port) forget(conn net.Conn) {
	conn.Close()
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.open, conn)
}

// ofRaft is a connection that raft serves until the port is closed. Raft would leave it open.
type ofRaft struct {
	net.Conn
	closed func()
}

func (c *ofRaft) Close() error {
	defer c.closed()
	return c.Conn.Close()
}

// identify waits for the first byte of a connection and, if that begins TLS, for the first one
// after the handshake. greets says that a greeting is asked for.
func (p *port) identify(conn net.Conn) (ready net.Conn, greets bool, err error) {
	in, first, err := peek(conn)
	if err != nil {
		return nil, false, err
	}
	secured, err := p.tls.secure(conn, in, first)
	if err != nil {
		p.refused(conn, err)
		return nil, false, err
	}
	if in, first, err = peek(secured); err != nil {
		return nil, false, err
	}
	return &peeked{Conn: secured, in: in}, first == greetingRequest[0], nil
}

func peek(conn net.Conn) (in *bufio.Reader, first byte, err error) {
	in = bufio.NewReaderSize(conn, len(greetingRequest))
	b, err := in.Peek(1)
	if err != nil {
		return nil, 0, err
	}
	return in, b[0], nil
}

// refused logs why a connection was refused, once in a while for each host.
func (p *port) refused(conn net.Conn, why error) {
	host, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	if !p.refusals.repeats(host) {
		p.log.Warn("Refused a connection to the raft port", "from", host, "error", why.Error())
	}
}

// Accept returns the next connection of raft.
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

// peeked is a connection of which some bytes have been read already.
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
