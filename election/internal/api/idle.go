package api

import (
	"sync"
	"time"
)

// idleState tracks a connection's idle time. The timeout directive is enforced as a read deadline.
type idleState struct {
	mu     sync.Mutex
	since  time.Time // when the connection began to wait for a request; zero while a request executes
	exempt bool      // no timeout applies: the peer is a subscriber, proxy, node or sentinel
}

// read reads from the connection. It fails if the client stays idle for longer than the timeout
// directive allows.
func (c *conn) read(b []byte) (int, error) {
	c.setIdle(time.Now())
	defer c.setIdle(time.Time{})
	return c.nc.Read(b)
}

func (c *conn) setIdle(since time.Time) {
	exempt := c.native || c.subscribed()
	c.idle.mu.Lock()
	c.idle.since, c.idle.exempt = since, exempt
	c.idle.mu.Unlock()
	c.applyTimeout()
}

// applyTimeout sets or clears the read deadline. It is safe on any goroutine.
func (c *conn) applyTimeout() {
	c.idle.mu.Lock()
	defer c.idle.mu.Unlock()
	var deadline time.Time
	if timeout := c.server.Settings.Config().Timeout; timeout > 0 && !c.idle.exempt && !c.idle.since.IsZero() {
		deadline = c.idle.since.Add(timeout)
	}
	c.nc.SetReadDeadline(deadline)
}

// seconds returns the idle time for CLIENT LIST.
func (i *idleState) seconds() int {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.since.IsZero() {
		return 0
	}
	return int(time.Since(i.since).Seconds())
}

// ApplyTimeout applies a changed timeout directive to the open connections.
func (s *Server) ApplyTimeout() {
	for _, c := range s.all() {
		c.applyTimeout()
	}
}
