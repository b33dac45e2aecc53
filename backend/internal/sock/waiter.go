package sock

import (
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// waiter parks a goroutine until a socket is ready in one direction. Go's poller watches a private epoll
// instance, which contains the socket only during a wait.
type waiter struct {
	events uint32
	epoll  *os.File
	raw    syscall.RawConn // raw access to epoll

	mu       sync.Mutex
	deadline time.Time // I/O deadline; set on epoll only during a wait, to save a runtime timer
	waiting  bool
}

func (w *waiter) open(events uint32) error {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return err
	}
	if err := unix.SetNonblock(fd, true); err != nil {
		unix.Close(fd)
		return err
	}
	w.events, w.epoll = events, os.NewFile(uintptr(fd), "epoll")
	if w.raw, err = w.epoll.SyscallConn(); err != nil {
		return err
	}
	return w.epoll.SetReadDeadline(time.Time{}) // fails if Go's poller has refused the descriptor
}

// close interrupts a goroutine that is waiting for the socket, and makes all later waits fail.
func (w *waiter) close() {
	if w.epoll != nil {
		w.epoll.Close()
	}
}

func (w *waiter) setDeadline(t time.Time) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.deadline = t; w.waiting && w.epoll.SetReadDeadline(t) != nil {
		return net.ErrClosed
	}
	return nil
}

func (w *waiter) setWaiting(waiting bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var deadline time.Time
	if w.waiting = waiting; waiting {
		deadline = w.deadline
	}
	_ = w.epoll.SetReadDeadline(deadline) // if the file is closed, waiter.wait returns the error
}

// wait blocks until the socket is ready, the deadline passes or w is closed. It returns nil in the
// first case. The wake-up may be spurious, so the next read or write may still fail with EAGAIN.
func (w *waiter) wait(socket int) error {
	w.setWaiting(true)
	defer w.setWaiting(false)
	var added bool
	var refused error
	err := w.raw.Read(func(epoll uintptr) (done bool) {
		if added {
			return true
		}
		refused = unix.EpollCtl(int(epoll), unix.EPOLL_CTL_ADD, socket, &unix.EpollEvent{Events: w.events})
		added = refused == nil
		return !added
	})
	if refused != nil {
		return os.NewSyscallError("epoll_ctl", refused)
	}
	_ = w.raw.Control(func(epoll uintptr) { _ = unix.EpollCtl(int(epoll), unix.EPOLL_CTL_DEL, socket, nil) })
	return err
}
