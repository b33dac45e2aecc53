package kernel

import (
	"time"

	"golang.org/x/sys/unix"
)

// Poller replaces Go's network poller, and is edge-triggered like it. Only the standard library calls it. A mode is
// 'r', 'w' or their sum.
type Poller struct{}

// The results of Reset and Wait.
const (
	pollReady = iota
	pollClosing
	pollTimeout
)

// registration is a descriptor in the poller.
type registration struct {
	target           pollable
	closing          bool
	reading, writing direction
}

type direction struct {
	sleeper
	ready    bool
	deadline time.Time
}

// registrations is indexed by handle. The handle 0 is invalid.
var registrations = []*registration{nil}

// Open registers a descriptor. As in Linux, a file is refused.
func (Poller) Open(fd uintptr) (handle uintptr, errno int) {
	scheduler.Checkpoint()
	target, ok := currentProcess().object(int(fd)).(pollable)
	if !ok {
		return 0, int(unix.EPERM)
	}
	r := &registration{target: target}
	target.watchers().add(r)
	r.notice()
	registrations = append(registrations, r)
	return uintptr(len(registrations) - 1), 0
}

// Close ends a registration.
func (Poller) Close(handle uintptr) {
	r := registrations[handle]
	r.target.watchers().remove(r)
	registrations[handle] = nil
}

// Unblock ends all present and future waits.
func (Poller) Unblock(handle uintptr) {
	r := registrations[handle]
	r.closing = true
	r.reading.notice()
	r.writing.notice()
}

// Reset forgets earlier events, before an attempt to read or write.
func (Poller) Reset(handle uintptr, mode int) int {
	r := registrations[handle]
	r.direction(mode).ready = false
	return r.state(mode)
}

// Wait waits for the next event.
func (Poller) Wait(handle uintptr, mode int) int {
	r := registrations[handle]
	d := r.direction(mode)
	for r.state(mode) == pollReady && !d.ready {
		d.sleep(d.deadline)
	}
	d.ready = false
	return r.state(mode)
}

// SetDeadline sets the time that is left for waits. Zero means no limit.
func (Poller) SetDeadline(handle uintptr, nanoseconds int64, mode int) {
	var deadline time.Time
	if nanoseconds != 0 {
		deadline = time.Now().Add(time.Duration(nanoseconds))
	}
	for _, single := range []int{'r', 'w'} {
		if d := registrations[handle].direction(single); mode == single || mode == 'r'+'w' {
			d.deadline = deadline
			d.notice()
		}
	}
}

func (r *registration) direction(mode int) *direction {
	if mode == 'r' {
		return &r.reading
	}
	return &r.writing
}

func (r *registration) state(mode int) int {
	switch {
	case r.closing:
		return pollClosing
	case expired(r.direction(mode).deadline):
		return pollTimeout
	}
	return pollReady
}

func (r *registration) notice() {
	events := r.target.events()
	if events&(unix.EPOLLIN|failureEvents) != 0 {
		r.reading.ready = true
		r.reading.notice()
	}
	if events&(unix.EPOLLOUT|failureEvents) != 0 {
		r.writing.ready = true
		r.writing.notice()
	}
}
