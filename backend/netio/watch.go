package netio

import "golang.org/x/sys/unix"

// watches are the callbacks for sockets that a loop watches but does not own. Their epoll events carry a
// negative key in place of the descriptor, which the owner may close at any time.
type watches struct {
	readable map[int32]func()
	last     int32
}

func (w *watches) add(readable func()) (key int32) {
	if w.readable == nil {
		w.readable = make(map[int32]func())
	}
	for key == 0 || w.readable[key] != nil {
		w.last = min(w.last-1, -1) // keys count down, and restart at -1 after an overflow
		key = w.last
	}
	w.readable[key] = readable
	return key
}

func (w *watches) notify(key int32) {
	if readable := w.readable[key]; readable != nil {
		readable()
	}
}

// Watch makes the loop monitor a socket that another goroutine owns. The readable callback runs in
// every loop iteration in which the socket has input, and must not block. The control function must
// call its argument with the socket's descriptor, unless the socket is closed.
//
// Watch and the returned stop function may be called from any goroutine, and take effect in the loop's
// next iteration. The socket's owner must not rely on the callback: the loop may be busy or stopped,
// or epoll may reject the socket.
func (l *Loop) Watch(control func(func(fd int) error) error, readable func()) (stop func()) {
	p, event := l.poller, unix.EpollEvent{Events: unix.EPOLLIN}
	change := func(op int) {
		_ = control(func(fd int) error { return unix.EpollCtl(p.fd, op, fd, &event) })
	}
	l.Post(func() {
		event.Fd = p.watches.add(readable)
		change(unix.EPOLL_CTL_ADD)
	})
	return func() {
		l.Post(func() {
			change(unix.EPOLL_CTL_DEL)
			delete(p.watches.readable, event.Fd)
		})
	}
}
