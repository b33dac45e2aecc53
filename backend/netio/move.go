package netio

import (
	"cmp"
	"errors"
	"net"
	"time"
)

// A connection can move to another process on the same machine without its peer noticing. Both
// processes hold the socket for a moment, but only one uses it. The old process suspends I/O (Freeze)
// and duplicates the descriptor (Share). Once the new process has the duplicate, the old process
// closes its own descriptor, which does not end the connection. If the new process does not take the
// connection, the old process resumes I/O (Thaw).

// Freeze stops all traffic on the connection: input stays in the socket, and output stays in the buffer.
func (c *Conn) Freeze() {
	if !c.frozen && !c.closed {
		c.frozen = true
		c.updateEvents()
	}
}

// Thaw undoes Freeze.
func (c *Conn) Thaw() {
	if !c.frozen || c.closed {
		return
	}
	c.frozen = false
	c.markDirty()
	c.listen()
}

// Shared is the state that another process needs to take over a connection whose I/O was suspended
// with Freeze.
type Shared struct {
	Fd             int    // duplicate descriptor, which the caller passes on and closes
	Unread, Unsent []byte // input that the session has not consumed, and output that has not been sent
}

// Share returns what another process needs to take over the connection. Freeze must have been called
// first. Share returns false while flushed output is still waiting for room in the socket, and if the
// connection cannot move because it uses TLS or is about to close.
func (c *Conn) Share() (s Shared, ok bool) {
	if !c.frozen || !c.CanMove() || c.Untaken() > 0 {
		return s, false
	}
	fd, err := dup(c.fd)
	if err != nil {
		return s, false
	}
	s.Fd = fd
	s.Unread = append(s.Unread, c.in...)
	s.Unsent = append(s.Unsent, c.out...)
	return s, true
}

// CanMove reports whether another process could take the connection over.
func (c *Conn) CanMove() bool { return c.tls == nil && !c.closed && !c.closing && !c.halfClosed }

// Moved describes a connection received from another process. The Session function is called on the
// adopting loop to create the connection's session; if it returns nil, the connection is closed.
type Moved struct {
	Conn           net.Conn
	Unread, Unsent []byte
	Dialled        bool  // the connection is outgoing: the other process dialled it
	Loop           *Loop // the loop to which Server.Adopt assigns the connection; if nil, the server chooses
	Session        func(*Conn) Session
	Unacknowledged time.Duration // as in DialOptions, if Dialled
}

// errReset is the error for a connection that its peer has reset while it moved. Such a socket has no remote
// address.
var errReset = errors.New("the peer has reset the connection")

// Adopt takes over a connection from another process, and blocks until the connection's session has
// been created. It must not be called on an event loop.
func (s *Server) Adopt(m *Moved) error {
	if m.Conn.RemoteAddr() == nil {
		return errReset
	}
	return cmp.Or(m.Loop, s.nextLoop()).enroll(m.Conn, m.start)
}

// Adopt takes over a connection from another process. It must be called on the loop.
func (l *Loop) Adopt(m *Moved) error {
	if m.Conn.RemoteAddr() == nil {
		return errReset
	}
	s, err := takeSocket(m.Conn)
	if err == nil {
		l.Post(func() { _ = l.open(s, m.start) }) // if epoll refuses the socket, its peer sees it closed
	}
	return err
}

func (m *Moved) start(c *Conn) {
	if c.dialled = m.Dialled; c.dialled {
		c.watchPeer(m.Unacknowledged)
	}
	if c.session = m.Session(c); c.session == nil {
		c.session = refusedSession{}
		c.Close()
		return
	}
	if len(m.Unsent) > 0 {
		c.Write(m.Unsent)
	}
	c.in = m.Unread
	c.Redeliver()
}
