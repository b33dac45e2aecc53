package kernel

import (
	"slices"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// epoll is an epoll instance, in which one goroutine waits at a time.
type epoll struct {
	watchList
	sleeper    sleeper
	interests  []*interest
	candidates []*interest // those that may be ready
}

// interest is a descriptor in an epoll instance. A closed socket has no events, so its interest need not be removed.
type interest struct {
	epoll  *epoll
	fd     int
	target pollable
	wanted unix.EpollEvent
}

func (i *interest) events() uint32 { return i.target.events() & (i.wanted.Events | failureEvents) }

func (i *interest) notice() {
	if e := i.epoll; i.events() != 0 {
		if !slices.Contains(e.candidates, i) {
			e.candidates = append(e.candidates, i)
		}
		e.sleeper.notice()
		e.notify()
	}
}

func (e *epoll) control(c call) int {
	operation, fd := c.int(1), c.int(2)
	target, ok := c.object(fd).(pollable)
	if !ok {
		return fail(unix.EBADF)
	}
	at := slices.IndexFunc(e.interests, func(i *interest) bool { return i.fd == fd && i.target == target })
	switch {
	case operation == unix.EPOLL_CTL_ADD && at >= 0:
		return fail(unix.EEXIST)
	case operation != unix.EPOLL_CTL_ADD && at < 0:
		return fail(unix.ENOENT)
	case at >= 0:
		e.drop(e.interests[at])
	}
	if operation != unix.EPOLL_CTL_DEL {
		i := &interest{e, fd, target, *argument[unix.EpollEvent](c, 3)}
		e.interests = append(e.interests, i)
		target.watchers().add(i)
		i.notice()
	}
	return 0
}

func (e *epoll) drop(i *interest) {
	i.target.watchers().remove(i)
	e.interests, e.candidates = without(e.interests, i), without(e.candidates, i)
}

func (e *epoll) wait(c call) int {
	var deadline time.Time
	if timeout := c.int(3); timeout >= 0 {
		deadline = time.Now().Add(time.Duration(timeout) * time.Millisecond)
	}
	for e.events() == 0 && !expired(deadline) {
		e.sleeper.sleep(deadline)
	}
	out := unsafe.Slice(argument[unix.EpollEvent](c, 1), min(c.int(2), len(e.candidates)))
	for n, i := range e.candidates[:len(out)] {
		out[n] = i.wanted
		out[n].Events = i.events()
		if i.wanted.Events&unix.EPOLLET == 0 {
			e.candidates = append(e.candidates, i)
		}
	}
	e.candidates = slices.Delete(e.candidates, 0, len(out))
	return len(out)
}

// events also drops the candidates that are not ready.
func (e *epoll) events() uint32 {
	e.candidates = slices.DeleteFunc(e.candidates, func(i *interest) bool { return i.events() == 0 })
	if len(e.candidates) == 0 {
		return 0
	}
	return unix.EPOLLIN
}

func (e *epoll) read(call) int  { return fail(unix.EINVAL) }
func (e *epoll) write(call) int { return fail(unix.EINVAL) }

func (e *epoll) close() {
	for len(e.interests) > 0 {
		e.drop(e.interests[0])
	}
}
