package netio

// Pause stops reading from the socket and delivering data until Resume is called. It throttles a
// client that sends faster than its requests are served. Input that has already been received stays
// buffered, and grows by at most one more read.
func (c *Conn) Pause() {
	if !c.paused && !c.closed {
		c.paused = true
		c.updateEvents()
	}
}

// PauseUntilSent pauses the connection until the kernel has taken all its output.
func (c *Conn) PauseUntilSent() {
	c.Pause()
	c.resumesWhenSent = true
	c.markDirty()
}

// Paused reports whether the connection is paused.
func (c *Conn) Paused() bool { return c.paused }

// Resume undoes Pause and passes buffered input to the session immediately. If it is called from the
// session's Data callback, that callback must process the remaining input itself.
func (c *Conn) Resume() {
	if c.paused && !c.closed {
		c.paused = false
		c.listen()
	}
}

// Yield is called from Session.Data to let the loop serve others. Data gets the unconsumed input again in the
// next loop iteration. Until then the socket is not read: input would pile up faster than the session
// consumes it, and the end of the input would overtake the requests before it.
func (c *Conn) Yield() {
	c.yielded = true
	c.continueAfter(c.loop.turn)
}

// continueAfter ends a Yield in the iteration that follows the given one.
func (c *Conn) continueAfter(turn uint64) {
	c.loop.Post(func() {
		if c.loop.turn == turn {
			c.continueAfter(turn)
			return
		}
		c.yielded = false
		c.listen()
	})
}

// listen resumes reading and delivers buffered input, unless the connection is paused, closed, or
// moving to another process.
func (c *Conn) listen() {
	if c.paused || c.frozen || c.closed {
		return
	}
	c.updateEvents()
	c.Redeliver()
	if c.endedWhilePaused && !c.paused && !c.yielded {
		c.endedWhilePaused = false
		c.halfCloseTLS()
	}
}

// Redeliver passes the bytes that the session did not consume to it again, for a session that stopped in the
// middle of its input and can continue now.
func (c *Conn) Redeliver() {
	if len(c.in) > 0 && !c.reading && !c.paused && !c.yielded && !c.frozen && !c.closing && !c.closed {
		c.loop.enter()
		defer c.loop.leave()
		c.deliver(c.in)
	}
}
