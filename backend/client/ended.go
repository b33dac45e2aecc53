package client

import (
	"net"
	"os"

	"golang.org/x/sys/unix"
)

// Ended returns a channel that is closed when the peer closes the connection or its process dies, so that an
// idle caller notices immediately. The channel is nil unless the connection is a socket. Ended may be called once,
// before Close.
func (c *Conn) Ended() <-chan struct{} {
	nc := c.nc
	if secured, ok := nc.(interface{ NetConn() net.Conn }); ok {
		nc = secured.NetConn()
	}
	tcp, ok := nc.(interface{ File() (*os.File, error) })
	if !ok {
		return nil
	}
	again, err := tcp.File() // a duplicate descriptor, because waiting on the original would block reads
	if err != nil {
		return nil
	}
	raw, err := again.SyscallConn()
	if err != nil {
		again.Close()
		return nil
	}
	c.again = again
	ended := make(chan struct{})
	go func() { // this goroutine exits when the connection is closed
		defer close(ended)
		_ = raw.Read(func(fd uintptr) (done bool) {
			n, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: peerClosed}}, 0) // peeking would miss an end behind unread bytes
			return n > 0
		})
	}()
	return ended
}
