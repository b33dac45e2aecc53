package netio

import (
	"errors"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// freeBinding returns the configuration of a listener whose address the machine need not have.
func freeBinding() net.ListenConfig {
	cfg := net.ListenConfig{KeepAlive: -1, Control: func(_, _ string, raw syscall.RawConn) (err error) {
		closed := raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.SOL_IP, unix.IP_FREEBIND, 1) }) // also for IPv6
		return errors.Join(closed, err)
	}}
	cfg.SetMultipathTCP(false) // as in ListenTCP
	return cfg
}
