package engine

import (
	"slices"
	"time"

	"holdfast/backend/netio"
	"holdfast/proxy/internal/route"
)

// The part of a pipeline that exceeds its client's route.Share waits in the input, so that other clients get their turn.
// The share does not apply where that would change what becomes of the requests:
//
//  1. Without a master they are held, and need their hold-timeout to start.
//  2. At a shutdown they still run.
//  3. So does one more read of a client that leaves without waiting for its replies, as in Redis. All of its input would
//     let a batch job that is killed keep the others waiting.

// exceedsShare reports whether r has to wait for replies.
func exceedsShare(c *client, r route.Request) bool {
	switch {
	case c.share.Admits(r, c.pending, c.queues.sessions == 1), c.current.dedicated:
		return false
	case c.router == nil && !c.current.ready(), c.router != nil && c.loop.engine.hold.commands.Load() > 0 && c.router.awaitsMaster():
		return false
	}
	measureShare(c, true)
	return true
}

// measureShare times the client's pending requests. full means that they have used up the share.
func measureShare(c *client, full bool) {
	c.share.Measure(c.pending, full, c.queues.sessions == 1, time.Since(c.loop.engine.clock.start))
}

// liftShare dispatches up to size bytes of requests that only the share has kept waiting. It reports whether there may
// have been any.
func liftShare(c *client, size int) bool {
	waits := c.stalled && c.pending >= route.MinShare && !c.leaving
	if c.share.Lift(size); waits {
		c.resume()
	}
	return waits
}

// Reset implements netio.Resetting, for rule 3. The requests must be sent before Closed drops the unsent ones. That
// includes those which the last replies have just admitted: writing these replies may be what has failed.
func (c *client) Reset(*netio.Conn) {
	if c.awaitsMoreThanReplies() || !liftShare(c, readSize) && c.pending == 0 {
		return
	}
	if c.router.isBusy() {
		for _, nq := range slices.Collect(c.router.queues) { // a write that fails may change them
			nq.send()
		}
	} else if c.current != nil {
		c.current.send()
	}
}
