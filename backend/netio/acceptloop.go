package netio

import (
	"net"
	"os"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// loopListener is a TCP listener whose clients the server's first event loop accepts. A goroutine would
// wake two more threads for each client, and register its socket with Go's poller only to remove it again.
type loopListener struct {
	server   *Server
	loop     *Loop
	addr     *net.TCPAddr
	arriving sync.WaitGroup // counts the accepted clients that have not reached their loops

	mu      sync.Mutex // guards the fields below; never held while a session runs, which may close the listener
	fd      int        // -1 after Close
	unwatch func()     // nil while the loop does not watch the socket
}

// turnAccepts is how many clients one listener may accept in a loop iteration.
const turnAccepts = 64

// newLoopListener takes the socket of ln away from Go's poller. It closes ln, also after an error.
func newLoopListener(s *Server, ln *net.TCPListener) (listener, error) {
	defer ln.Close()
	fd, err := duplicate(ln)
	if err != nil {
		return nil, err
	}
	return &loopListener{server: s, loop: s.Loops()[0], addr: ln.Addr().(*net.TCPAddr), fd: fd}, nil
}

func (l *loopListener) start() {
	accept := l.accept
	_ = l.control(func(int) error {
		l.unwatch = l.loop.Watch(l.control, func() { l.loop.Post(accept) })
		return nil
	})
}

// control calls f with the descriptor, unless the listener is closed.
func (l *loopListener) control(f func(fd int) error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.fd < 0 {
		return net.ErrClosed
	}
	return f(l.fd)
}

// accept passes waiting clients to the loops.
func (l *loopListener) accept() {
	for range turnAccepts {
		switch s, err := l.next(); err {
		case nil:
			l.assign(s)
		case unix.EAGAIN, net.ErrClosed:
			return
		case unix.EINTR, unix.ECONNABORTED:
		default:
			l.server.acceptFailed(os.NewSyscallError("accept4", err))
			l.pause()
			return
		}
	}
}

// next accepts one client.
func (l *loopListener) next() (s socket, err error) {
	var peer unix.Sockaddr
	if err := l.control(func(fd int) error {
		if s.fd, peer, err = unix.Accept4(fd, unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC); err == nil {
			l.arriving.Add(1)
		}
		return err
	}); err != nil {
		return s, err
	}
	s.local, s.remote = l.addr, tcpAddr(peer)
	if l.addr.IP.IsUnspecified() {
		if own, err := unix.Getsockname(s.fd); err == nil {
			s.local = tcpAddr(own)
		}
	}
	setOptions(s.fd, l.server.keepAliveIdle())
	return s, nil
}

func (l *loopListener) assign(s socket) {
	loop := l.server.nextLoop()
	open := func() {
		defer l.arriving.Done()
		if err := loop.open(s, l.server.greet); err != nil {
			l.server.acceptFailed(err)
		}
	}
	if loop == l.loop {
		open()
	} else {
		loop.Post(open)
	}
}

// pause stops accepting for a moment. Otherwise epoll would report the waiting client again at once.
func (l *loopListener) pause() {
	_ = l.control(func(int) error {
		if l.unwatch != nil {
			l.unwatch()
			l.unwatch = nil
			l.loop.After(acceptRetry, l.start)
		}
		return nil
	})
}

func (l *loopListener) share() (shared int, err error) {
	err = l.control(func(fd int) error {
		shared, err = dup(fd)
		return err
	})
	return shared, err
}

// Close closes the listener without waiting for the loop, on which it may be called.
func (l *loopListener) Close() error {
	return l.control(func(fd int) error {
		if l.fd = -1; l.unwatch != nil {
			l.unwatch()
		}
		_ = l.loop.poller.Delete(fd) // closing does not remove a socket from epoll if another process shares it
		return unix.Close(fd)
	})
}

func (l *loopListener) wait() { l.arriving.Wait() }

// setOptions sets the options that package net gives an accepted connection. It can only fail if that has ended.
func setOptions(fd int, keepAlive time.Duration) {
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1)
	if cfg := keepAliveConfig(keepAlive); cfg.Enable {
		seconds := func(d time.Duration) int { return int((d + time.Second - 1) / time.Second) }
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, seconds(cfg.Idle))
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, seconds(cfg.Interval))
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPCNT, cfg.Count)
		_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1)
	}
}

// tcpAddr converts the address of a TCP socket.
func tcpAddr(a unix.Sockaddr) *net.TCPAddr {
	if a, ok := a.(*unix.SockaddrInet4); ok {
		return &net.TCPAddr{IP: a.Addr[:], Port: a.Port}
	}
	a6 := a.(*unix.SockaddrInet6)
	addr := &net.TCPAddr{IP: a6.Addr[:], Port: a6.Port}
	if a6.ZoneId != 0 {
		addr.Zone = strconv.Itoa(int(a6.ZoneId)) // the interface's name would cost a query to the kernel
	}
	return addr
}
