package netio

import (
	"errors"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// socket is the descriptor of a connection that package net does not manage.
type socket struct {
	fd            int
	local, remote net.Addr
}

// takeSocket takes the socket of conn away from Go's poller. It closes conn, also after an error.
func takeSocket(conn net.Conn) (socket, error) {
	defer conn.Close()
	fd, err := duplicate(conn.(syscall.Conn))
	return socket{fd, conn.LocalAddr(), conn.RemoteAddr()}, err
}

// duplicate returns a new descriptor for the socket of a connection or listener.
func duplicate(conn syscall.Conn) (fd int, err error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return -1, err
	}
	closed := raw.Control(func(old uintptr) { fd, err = dup(int(old)) })
	return fd, errors.Join(closed, err)
}

func dup(fd int) (int, error) {
	fd, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
	return fd, os.NewSyscallError("fcntl", err)
}

// netConn returns a net.Conn for the socket. The socket's own descriptor stays open.
func (s socket) netConn() (net.Conn, error) {
	fd, err := dup(s.fd)
	if err != nil {
		return nil, err
	}
	return connOf(fd)
}

// connOf returns a net.Conn for a duplicate of fd, and closes fd.
func connOf(fd int) (net.Conn, error) {
	file := os.NewFile(uintptr(fd), "socket")
	defer file.Close()
	return net.FileConn(file)
}

// open makes s a connection of the loop, and calls start, which gives it a session. After an error s is closed.
//
// Only a posted function may call open. While the loop handles events, a later event of the same iteration may
// still refer to a closed connection that had the same descriptor.
func (l *Loop) open(s socket, start func(*Conn)) error {
	c := &Conn{loop: l, socket: s, events: readEvents}
	if err := l.poller.add(c); err != nil {
		unix.Close(s.fd)
		return err
	}
	start(c)
	return nil
}

// enroll is open for another goroutine. It returns after start has run. It closes conn, also after an error.
func (l *Loop) enroll(conn net.Conn, start func(*Conn)) error {
	result := make(chan error, 1)
	l.Post(func() {
		s, err := takeSocket(conn)
		if err == nil {
			err = l.open(s, start)
		}
		result <- err
	})
	select {
	case err := <-result:
		return err
	case <-l.poller.stopped:
		conn.Close()
		return net.ErrClosed
	}
}
