package netio

import (
	"net"

	"golang.org/x/sys/unix"

	"holdfast/backend/internal/splice"
	"holdfast/backend/netio/bufpool"
)

// Conn is one connection on one Loop.
type Conn struct {
	socket
	loop          *Loop
	session       Session
	tls           *tlsState       // TLS state; nil for a plaintext connection
	sending       sendQueue       // flushed bytes that the kernel has not accepted yet; sent before c.out
	splices       []splice.Splice // data owned by others, sent without copying at given offsets of c.out
	out           []byte          // output that the session has written and that is not flushed yet
	lastOutput    int             // size of the previous output in bytes
	in            []byte          // received input that the session has not consumed yet
	expectedInput int             // expected size in bytes of the incomplete frame in c.in; 0 if unknown
	anticipated   int             // likely size in bytes of the next frame; set by Anticipate
	activity      activity
	member        membership
	written       uint64 // bytes of plaintext that the socket or a Bundle has taken
	runSize       int32  // bytes that the next read asks for, or 0; set by AnticipateRun
	events        uint32 // the events registered with epoll

	closed             bool  // another connection may have the descriptor: nothing may be written any more
	closing            bool  // close as soon as the output is written
	dropsOutput        bool  // close immediately and discard the output
	willFlush          bool  // the connection is listed in loop.toFlush
	willFlushAtTurnEnd bool  // the connection is listed in loop.toFlushAtTurnEnd
	postponed          bool  // the connection is listed in loop.postponed
	strict             bool  // hold back c.out until the kernel has accepted all earlier output; see SetStrict
	refusedSend        bool  // a Send or Lend was refused; call Drained once the kernel has accepted all output
	broken             bool  // a write has failed
	paused             bool  // the session wants no data for now
	yielded            bool  // the session continues with its input in the next loop iteration; see Yield
	resumesWhenSent    bool  // input is paused only until the kernel has accepted all output
	frozen             bool  // I/O is suspended while the connection moves to another process (move.go)
	dialled            bool  // outgoing connection, so the peer expects no replies
	halfClosed         bool  // the peer has stopped sending but still receives replies
	endedWhilePaused   bool  // TLS reported the end of the input while the connection was paused or had yielded
	isLingering        bool  // closing, and waiting for the kernel to accept the last bytes
	sentCloseNotify    bool  // the TLS close_notify alert was sent
	failure            error // why the connection is being closed, if reading or writing has failed
	reading            bool  // a call of the session's Data method is in progress
}

// Loop returns the loop that owns the connection.
func (c *Conn) Loop() *Loop { return c.loop }

// Closed reports whether the connection is gone, so that nothing can be written any more.
func (c *Conn) Closed() bool { return c.closed }

// RemoteAddr returns the peer's address.
func (c *Conn) RemoteAddr() net.Addr { return c.remote }

// LocalAddr returns the local address.
func (c *Conn) LocalAddr() net.Addr { return c.local }

// Fd returns the descriptor, for CLIENT LIST.
func (c *Conn) Fd() int { return c.fd }

// Buf returns the output buffer. The caller appends to it and stores the result with SetBuf. Between
// the two calls nothing else may write to or flush the connection, because bufpool.Grow may have
// returned the original buffer to the pool.
func (c *Conn) Buf() []byte {
	if c.out == nil {
		c.out = c.loop.takeBuffer(c.lastOutput)
	}
	return c.out
}

// SetBuf stores the output buffer and schedules a flush for the end of the current handler.
func (c *Conn) SetBuf(b []byte) {
	c.out = b
	c.markDirty()
}

// ReturnBuf stores b as the output buffer without scheduling a flush. Its contents wait for the next one.
// It need not be the buffer that Buf returned.
func (c *Conn) ReturnBuf(b []byte) { c.out = b }

// KeepBuf lets the caller keep the buffer that it got from Buf. The connection no longer uses that
// buffer.
func (c *Conn) KeepBuf() { c.out = nil }

// SetBufLater stores the output buffer and schedules a flush for the end of the current event loop
// iteration, so that output added until then goes out in the same write.
func (c *Conn) SetBufLater(b []byte) {
	c.out = b
	if !c.willFlushAtTurnEnd && !c.willFlush && !c.closed {
		c.willFlushAtTurnEnd = true
		c.loop.toFlushAtTurnEnd = append(c.loop.toFlushAtTurnEnd, c)
	}
}

// Write appends p to the output, which is flushed when the current handler ends.
func (c *Conn) Write(p []byte) { c.SetBuf(append(bufpool.Grow(c.Buf(), len(p)), p...)) }

// Unsent returns how many bytes have been written to the connection and not been taken by the
// kernel. Redis calls that the client's output buffer.
func (c *Conn) Unsent() int {
	if c.closed {
		return 0
	}
	return len(c.out) + c.splicedBytes() + c.Untaken()
}

// Untaken returns the number of bytes that have left the output buffer but still wait for the kernel
// to accept them.
func (c *Conn) Untaken() int {
	if c.closed {
		return 0
	}
	if c.tls != nil {
		return c.sending.bytes + len(c.tls.wire.out)
	}
	return c.sending.bytes
}

// Queued returns the output that has not been flushed yet. If SetStrict was called, none of these
// bytes have been sent.
func (c *Conn) Queued() []byte { return c.out }

// SetStrict makes the connection keep new output in its buffer until the kernel has accepted all
// earlier output.
func (c *Conn) SetStrict() { c.strict = true }

// Close closes the connection when the current handler ends. It drops what is still in the
// output buffer, and delivers no more data.
func (c *Conn) Close() {
	if c.closed {
		return
	}
	c.dropOutput()
	c.dropsOutput = true
	c.CloseAfterWrite()
}

// CloseAfterWrite closes the connection once the kernel has accepted all output, or once the peer has
// read nothing for a while. The session receives no more input.
func (c *Conn) CloseAfterWrite() {
	if !c.closed {
		c.closing = true
		c.markDirty()
	}
}

func (c *Conn) markDirty() {
	if c.closed || c.willFlush {
		return
	}
	c.willFlush = true
	c.loop.toFlush = append(c.loop.toFlush, c)
	if c.loop.depth == 0 { // outside a handler, nothing else would flush
		c.loop.enter()
		c.loop.leave()
	}
}

// end closes the socket and tells the session. err is the reason, unless a failure was recorded earlier.
func (c *Conn) end(err error) {
	if c.closed {
		return
	}
	if c.failure != nil {
		err = c.failure
	}
	defer unix.Close(c.fd) // last, so that a peer that sees the end finds its session gone
	c.loop.enter()
	defer c.loop.leave()
	if s, ok := c.session.(Resetting); ok && err != nil {
		s.Reset(c)
	}
	c.closed = true
	c.loop.poller.remove(c)
	c.loop.trimFree()
	c.endMembership()
	if !c.reading {
		c.loop.returnBuffer(c.out)
		bufpool.Put(c.in)
	}
	c.in = nil
	c.dropOutput()
	c.session.Closed(c, err)
}
