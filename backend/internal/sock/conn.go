package sock

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// Conn is a TCP connection that Go's poller watches only while a goroutine waits for it. It takes three
// file descriptors. It implements net.Conn with two restrictions: only one goroutine may read at a time,
// and a deadline only affects calls that have to wait.
type Conn struct {
	local, remote      net.Addr
	readable, writable waiter
	writing            sync.Mutex // prevents concurrent writes from interleaving

	closed atomic.Bool
	inUse  sync.RWMutex // read-locked while fd is in use, so that its number is not reused meanwhile
	fd     int
}

// Direct is a connection that goroutines and an event loop can use in turn. Conn describes its methods.
type Direct interface {
	net.Conn
	Control(f func(fd int) error) error
	// TryRead may keep received bytes if it fills p, so epoll need not report them.
	TryRead(p []byte) (int, error)
	// TryWrite may keep bytes that it does not count as written. The next write must begin with those of p.
	TryWrite(p []byte) (int, error)
	Writev(pieces [][]byte) (int, error)
	BurstReader() io.Reader
}

// Take converts a *net.TCPConn, or a *tls.Conn over a Carrier, to a connection that Go's poller does not watch. The
// original must not be used any more. If conn has another type or the process is out of file descriptors, Take
// returns nil and conn remains usable.
func Take(conn net.Conn) Direct {
	if secured, ok := conn.(*tls.Conn); ok {
		return takeTLS(secured)
	}
	if c := takeTCP(conn); c != nil {
		return c
	}
	return nil
}

func takeTCP(conn net.Conn) *Conn {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return nil
	}
	c := &Conn{local: conn.LocalAddr(), remote: conn.RemoteAddr()}
	if c.readable.open(unix.EPOLLIN) != nil || c.writable.open(unix.EPOLLOUT) != nil || c.duplicate(tcp) != nil {
		c.readable.close()
		c.writable.close()
		return nil
	}
	conn.Close()
	return c
}

func (c *Conn) duplicate(tcp *net.TCPConn) error {
	raw, err := tcp.SyscallConn()
	if err != nil {
		return err
	}
	closed := raw.Control(func(fd uintptr) { c.fd, err = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0) })
	return errors.Join(closed, err)
}

// Control calls f with the descriptor, unless the connection is closed.
func (c *Conn) Control(f func(fd int) error) error {
	c.inUse.RLock()
	defer c.inUse.RUnlock()
	if c.closed.Load() {
		return net.ErrClosed
	}
	return f(c.fd)
}

// do calls step with the socket's descriptor, and wraps an error as package net would. It returns nil
// for EAGAIN and EINTR.
func (c *Conn) do(op string, step func(fd int) error) error {
	err := c.Control(step)
	switch {
	case err == nil, err == unix.EAGAIN, err == unix.EINTR:
		return nil
	case c.closed.Load():
		err = net.ErrClosed
	case err == io.EOF:
		return err
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.local, Addr: c.remote, Err: err}
}

// TryRead reads what has arrived, which may be nothing.
func (c *Conn) TryRead(p []byte) (int, error) { return c.receive(p, unix.MSG_DONTWAIT) }

func (c *Conn) receive(p []byte, flags uintptr) (n int, err error) {
	err = c.do("read", func(fd int) (err error) {
		if n, err = recv(fd, p, flags); n == 0 && err == nil && len(p) > 0 {
			return io.EOF
		}
		return err
	})
	return n, err
}

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (int, error) {
	for {
		if n, err := c.TryRead(p); n > 0 || err != nil || len(p) == 0 {
			return n, err
		}
		if err := c.do("read", c.readable.wait); err != nil {
			return 0, err
		}
	}
}

// TryWrite writes as much of p as the kernel accepts now, which may be nothing. No other write may be in
// progress.
func (c *Conn) TryWrite(p []byte) (int, error) { return c.TryWritev([][]byte{p}) }

// TryWritev is like TryWrite for the concatenation of pieces.
func (c *Conn) TryWritev(pieces [][]byte) (n int, err error) {
	err = c.do("write", func(fd int) (err error) {
		if len(pieces) == 1 {
			n, err = Write(fd, pieces[0])
		} else {
			n, err = WriteVector(fd, pieces)
		}
		return err
	})
	return n, err
}

// Write implements net.Conn.
func (c *Conn) Write(p []byte) (int, error) { return c.Writev([][]byte{p}) }

// Writev writes the concatenation of pieces. It may reslice the elements of pieces, but does not
// modify their bytes.
func (c *Conn) Writev(pieces [][]byte) (written int, err error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	for {
		n, err := c.TryWritev(pieces)
		written += n
		for len(pieces) > 0 && n >= len(pieces[0]) {
			n, pieces = n-len(pieces[0]), pieces[1:]
		}
		if err != nil || len(pieces) == 0 {
			return written, err
		}
		pieces[0] = pieces[0][n:]
		if err := c.do("write", c.writable.wait); err != nil {
			return written, err
		}
	}
}

// Close implements net.Conn.
func (c *Conn) Close() error {
	if c.closed.Swap(true) {
		return net.ErrClosed
	}
	c.readable.close()
	c.writable.close()
	_ = unix.Shutdown(c.fd, unix.SHUT_RD) // wakes a goroutine that is blocked in a read (see BurstReader)
	c.inUse.Lock()
	defer c.inUse.Unlock()
	return unix.Close(c.fd)
}

// LocalAddr implements net.Conn.
func (c *Conn) LocalAddr() net.Addr { return c.local }

// RemoteAddr implements net.Conn.
func (c *Conn) RemoteAddr() net.Addr { return c.remote }

// SetDeadline implements net.Conn.
func (c *Conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// SetReadDeadline implements net.Conn.
func (c *Conn) SetReadDeadline(t time.Time) error { return c.readable.setDeadline(t) }

// SetWriteDeadline implements net.Conn.
func (c *Conn) SetWriteDeadline(t time.Time) error { return c.writable.setDeadline(t) }
