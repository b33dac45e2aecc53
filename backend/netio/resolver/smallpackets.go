package resolver

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// A wrong MTU or a bad tunnel drops only large packets. The connections that must repair a group then have to
// work all the same, so they use small packets in both directions. The caller asks for them with SmallSegments,
// and both ends write through SmallWrites.

// smallSegment is the segment size that every IP network must carry (RFC 9293).
const smallSegment = 536

// SmallSegments is a net.Dialer.Control function that limits the TCP segments of both ends.
func SmallSegments(_, _ string, c syscall.RawConn) error {
	return c.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG, smallSegment) // the connection works without the option
	})
}

// SmallWrites makes a connection with small segments write one segment at a time, and returns any other unchanged.
// The kernel passes the segments of one write on as a single packet, which a filter or virtual link would drop.
func SmallWrites(conn net.Conn) net.Conn {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return conn
	}
	size := 0
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { size, _ = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG) })
	}
	if size <= 0 || size > smallSegment {
		return conn
	}
	return segmented{tcp, size}
}

type segmented struct {
	*net.TCPConn
	size int
}

// Write implements net.Conn. Unlike a socket's, it must not be called concurrently.
func (c segmented) Write(p []byte) (written int, err error) {
	for n := 0; written < len(p) && err == nil; written += n {
		n, err = c.TCPConn.Write(p[written:min(written+c.size, len(p))])
	}
	return written, err
}
