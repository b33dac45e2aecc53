package engine

// closeWhenAnswered closes the connection after the last reply.
func (c *client) closeWhenAnswered() {
	c.leaving = true
	c.closeIfDone()
}

// closeIfDone closes the connection if the client has all its replies and is either marked for closing
// or has shut down its sending side.
func (c *client) closeIfDone() {
	if c.isDrained() || c.halfClosed && c.hasAllReplies() {
		c.loop.fence.release(c)
		c.access.explainClose()
		if !c.loop.engine.awaitsMove(c) {
			c.conn.CloseAfterWrite()
		}
	}
}

// isDrained reports whether no further request of the client will run, and those that did are answered.
func (c *client) isDrained() bool {
	return c.leaving && c.pending == 0 && !c.awaitsAnswer && c.completion == nil
}

// logOut closes a client whose credentials the master no longer accepts, so that it can reconnect and log
// in again. Redis never logs out a connection while keeping it open.
func (c *client) logOut() {
	if c.access.authenticated {
		c.closeWhenAnswered()
	}
}

// closeUnanswered closes a client after the replies that it has been given so far. Its other requests
// get no reply.
func (c *client) closeUnanswered() {
	c.closeAfterWrite()
	c.closed = true
}

// closeAfterWrite closes a client after what has been written to it so far.
func (c *client) closeAfterWrite() {
	c.loop.fence.release(c)
	c.access.explainClose()
	c.leaving = true
	c.conn.CloseAfterWrite()
}

// closeSoon is closeWhenAnswered for a client that a reload is still adopting.
func (c *client) closeSoon() {
	c.leaving = true
	c.loop.wake(c)
}
