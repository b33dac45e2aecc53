package netio

import (
	"crypto/tls"
	"net"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// ShareListeners returns the server's listen addresses and a duplicate descriptor for each, which the caller
// passes to another process and then closes. Pending connections stay in the kernel's accept queue, where
// either process can accept them.
func (s *Server) ShareListeners() (addrs []string, fds []int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for addr, p := range s.ports {
		fd, err := p.share()
		if err != nil {
			for _, fd := range fds {
				unix.Close(fd)
			}
			return nil, nil, err
		}
		addrs, fds = append(addrs, addr), append(fds, fd)
	}
	return addrs, fds, nil
}

// ShareListener returns a duplicate of the listener's file descriptor, for another process. For a Unix
// socket, it also keeps ln.Close from removing the socket file.
func ShareListener(ln net.Listener) (fd int, err error) {
	if u, ok := ln.(*net.UnixListener); ok {
		u.SetUnlinkOnClose(false)
	}
	return duplicate(ln.(syscall.Conn))
}

// Inherit supplies listeners received from another process. The next Start or Listen reuses the
// listeners that are bound to a requested address, and closes the rest.
func (s *Server) Inherit(listeners map[string]*os.File) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, file := range listeners {
		s.inherited.Add(file)
	}
}

// StopListening closes the listeners, and returns when the accepted clients without TLS have reached
// their loops. It must not be called on a loop.
func (s *Server) StopListening() {
	s.mu.Lock()
	ports := s.ports
	s.ports = nil
	s.closePorts(ports, nil)
	s.mu.Unlock()
	for _, p := range ports {
		p.wait()
	}
}

// KeepAlive enables TCP keepalive probes after the given idle time, as ListenTCP does. 0 disables them.
func KeepAlive(conn net.Conn, idle time.Duration) {
	if secured, is := conn.(*tls.Conn); is {
		conn = secured.NetConn()
	}
	if c, is := conn.(*net.TCPConn); is {
		_ = c.SetKeepAliveConfig(keepAliveConfig(idle)) // it can only fail if the connection has ended
	}
}

func keepAliveConfig(idle time.Duration) net.KeepAliveConfig {
	return net.KeepAliveConfig{Enable: idle > 0, Idle: idle, Interval: max(idle/3, time.Second), Count: 3}
}
