package netio

import "time"

// OnWorked makes the loop call f after each iteration, with the time that it took. It must be called on the loop.
func (l *Loop) OnWorked(f func(time.Duration)) { l.poller.worked = f }

// PostWith is Post for a function that uses the state of two loops: other waits while fn runs on l. Calls must not be
// concurrent, or two loops could get them in different orders, and wait for each other forever.
func (l *Loop) PostWith(other *Loop, fn func()) {
	waits, done := make(chan struct{}), make(chan struct{})
	other.Post(func() {
		close(waits)
		select {
		case <-done:
		case <-l.poller.stopped:
		}
	})
	l.Post(func() {
		select {
		case <-waits:
			fn()
			close(done)
		case <-other.poller.stopped:
		}
	})
}

// Transfer continues an accepted connection on another loop, as a new Conn with a new session. c then counts as closed,
// so that leftover timers and tasks cannot reach the socket, but its session is not told. Only a function that PostWith
// runs for both loops may call Transfer. It returns false, without any effect, if c is still sending or is ending.
func (c *Conn) Transfer(to *Loop, session func(*Conn) Session) bool {
	if c.closed || c.closing || c.broken || c.halfClosed || c.endedWhilePaused || c.frozen || c.Unsent() > 0 {
		return false
	}
	next := &Conn{loop: to, socket: c.socket, events: readEvents, tls: c.tls, in: c.in, activity: c.activity}
	if to.poller.add(next) != nil {
		return false
	}
	c.loop.poller.remove(c)
	c.loop.trimFree()
	c.closed, c.tls, c.in = true, nil, nil
	next.session = session(next)
	to.Post(next.Redeliver)
	return true
}
