package engine

import (
	"time"

	"holdfast/backend/command"
	"holdfast/proxy/internal/route"
)

// stopwatch measures how long one client waits. The rules:
//
//  1. A sample lasts from the arrival of some input to the last reply for it. So a pipeline counts once, and the time
//     for which requests are held or stay in the input is included.
//  2. Of the input that arrives meanwhile, only the latest gets the next sample. Replies keep their order, so that
//     sample includes any slow request before it.
//  3. A blocking command, and whatever waits behind it, is not measured.
type stopwatch struct {
	current, next sample
	left          int  // replies until current ends; 0 while its requests are not dispatched
	blocked       bool // rule 3 applies until nothing is pending
}

// sample is input whose replies are awaited. The zero value stands for none.
type sample struct {
	read   time.Duration // when the proxy read it, since the proxy's start
	unread time.Duration // how long it had been in the socket by then
	end    uint64        // its end in the client's input
}

// begin runs before the client's input, of that size, is dispatched.
func (w *stopwatch) begin(c *client, size int) {
	t := &c.loop.timings
	s := sample{read: t.turn, end: c.input.consumed + uint64(size)}
	if w.blocked = c.pending > 0 && (w.blocked || c.current.isBlocked()); w.blocked || c.isCheck {
		return
	}
	if t.mayBeLate && !c.stalled && size < readSize { // otherwise the proxy may have stopped reading on purpose
		s.unread = unreadFor(c.conn)
	}
	if w.current.end == 0 {
		w.current = s
	} else if s.end > max(w.current.end, w.next.end) {
		w.next = s
	}
}

// screen applies rule 3 to a request that is about to be routed, and whose command may block.
func (w *stopwatch) screen(c *client, cmd *command.Command, args [][]byte) {
	if c.tx.inMulti || route.ClassOfRequest(cmd, args) != route.Block {
		return
	}
	if w.left == 0 {
		if w.left = c.pending; w.left == 0 || w.current.end == 0 {
			*w = stopwatch{}
		}
	}
	w.next, w.blocked = sample{}, true
}

// dispatched runs when no more input can be dispatched. progress is false if no request was complete.
func (w *stopwatch) dispatched(c *client, progress bool) {
	switch {
	case w.current.end == 0 || w.left > 0 || c.stalled && c.input.consumed < w.current.end:
	case c.pending > 0:
		w.left = c.pending
	case progress:
		w.finish(c, nil)
	default:
		w.current, w.next = sample{}, sample{}
	}
}

// answered counts n replies that c.pending no longer includes.
func (w *stopwatch) answered(c *client, n int) {
	if w.left > n {
		w.left -= n
	} else if w.left > 0 {
		w.finish(c, c.loop.timings.link)
	}
}

// finish ends the current sample, if any. from is the connection that has brought the last reply, or nil.
func (w *stopwatch) finish(c *client, from *queueConn) {
	if w.current.end != 0 {
		c.loop.timings.record(w.current, from)
		w.current, w.next, w.left = w.next, sample{}, 0
		w.dispatched(c, true)
	}
}
