package kernel

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// pollable is an object that one can wait for.
type pollable interface {
	events() uint32 // those of epoll that hold now
	watchers() *watchList
}

// failureEvents are reported even to those who did not ask for them.
const failureEvents = unix.EPOLLERR | unix.EPOLLHUP

// watcher hears when events of an object may have begun to hold.
type watcher interface{ notice() }

type watchList struct{ list []watcher }

func (l *watchList) watchers() *watchList { return l }
func (l *watchList) add(w watcher)        { l.list = append(l.list, w) }
func (l *watchList) remove(w watcher)     { l.list = without(l.list, w) }

func (l *watchList) notify() {
	for _, w := range l.list {
		w.notice()
	}
}

// sleeper lets one goroutine wait for a notice. The zero value is ready to use.
type sleeper struct {
	woken chan struct{}
	timer *time.Timer
}

func (s *sleeper) notice() {
	select {
	case s.woken <- struct{}{}:
	default:
	}
}

// sleep waits for a notice, or until the deadline if that is not zero.
func (s *sleeper) sleep(deadline time.Time) {
	if s.woken == nil {
		s.woken, s.timer = make(chan struct{}), time.NewTimer(0)
	}
	if deadline.IsZero() {
		<-s.woken
	} else {
		s.timer.Reset(time.Until(deadline))
		select {
		case <-s.woken:
		case <-s.timer.C:
		}
	}
}

func expired(deadline time.Time) bool { return !deadline.IsZero() && !time.Now().Before(deadline) }

// poll is ppoll with a timeout of zero.
func poll(c call) (ready int) {
	if timeout := argument[unix.Timespec](c, 2); timeout == nil || timeout.Nano() != 0 {
		panic("the simulated kernel cannot wait in ppoll")
	}
	list := unsafe.Slice(argument[unix.PollFd](c, 0), c.int(1))
	for i, entry := range list {
		list[i].Revents = int16(c.object(int(entry.Fd)).(pollable).events()) & (entry.Events | failureEvents)
		if list[i].Revents != 0 {
			ready++
		}
	}
	return ready
}

// eventFD is the counter by which gnet wakes an event loop.
type eventFD struct {
	watchList
	count uint64
}

func (e *eventFD) events() uint32 {
	if e.count == 0 {
		return unix.EPOLLOUT
	}
	return unix.EPOLLIN | unix.EPOLLOUT
}

func (e *eventFD) read(c call) int {
	if e.count == 0 {
		return fail(unix.EAGAIN)
	}
	*argument[uint64](c, 1), e.count = e.count, 0
	return 8
}

func (e *eventFD) write(c call) int {
	e.count += *argument[uint64](c, 1)
	e.notify()
	return 8
}

func (e *eventFD) close() { e.count = 0 }
