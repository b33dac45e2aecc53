package netio

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// UserTimeout returns a net.Dialer.Control function that sets TCP_USER_TIMEOUT to limit. The kernel
// then aborts the connection, or the attempt to connect, if the peer acknowledges nothing within
// limit. Use it only if the peer always reads, because a full receive window also triggers the
// timeout.
func UserTimeout(limit time.Duration) func(network, address string, c syscall.RawConn) error {
	return func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) {
			// Some sandboxes lack the option. The connection works without it.
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(limit.Milliseconds()))
		})
	}
}
