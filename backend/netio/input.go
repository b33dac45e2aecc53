package netio

import (
	"io"

	"holdfast/backend/internal/sock"
	"holdfast/backend/netio/bufpool"
)

// The buffer and the size of a socket read depend on the size of the next expected frame (request or reply):
//
//  1. Frames of up to inputSize bytes arrive in the loop's buffer, after a copy of the connection's
//     unconsumed bytes. The connection keeps only the bytes that its session does not consume.
//  2. A larger frame arrives in a pooled buffer, which the connection has until the frame is consumed.
//  3. If frames are small, a read asks for at most inputSize bytes, which limits how long one connection
//     occupies the event loop. Larger frames take less work per byte, so a read asks for more bytes.
//  4. After a large value, a read asks for a run of such values, in the loop's buffer (see AnticipateRun).
const (
	mediumFrame = 4 << 10
	mediumRead  = 256 << 10
	largeRead   = 1 << 20
	readAhead   = 512 // room after an expected frame, for the header of the next one
	runFrames   = 32  // frames that a read asks for after AnticipateRun, within largeRead
)

// Unread returns the memory, in bytes, that holds received but unconsumed input.
func (c *Conn) Unread() int { return cap(c.in) }

// UnreadBytes returns the number of received but unconsumed bytes.
func (c *Conn) UnreadBytes() int { return len(c.in) }

// Expect declares that the incomplete request or reply that Session.Data leaves unconsumed is at least
// size bytes long. If size is large, the connection allocates the whole buffer immediately and reads
// straight into it. Expect must be called inside Data, and applies until the next call of Data.
func (c *Conn) Expect(size int) { c.expectedInput = size }

// Anticipate hints that the next frame may be about size bytes long, like the frame that Session.Data
// has just consumed. A large frame can then be received with a single read. No memory is reserved
// until input arrives.
func (c *Conn) Anticipate(size int) { c.anticipated = max(c.anticipated, size) }

// AnticipateRun hints that several frames may follow that are like the one of size bytes that Session.Data
// has just consumed. One read then takes them all, so that they share a loop iteration, with its writes and
// the wake-ups that these cause. It is only for frames that take little work per byte, such as a large string.
func (c *Conn) AnticipateRun(size int) {
	if size >= mediumFrame && size <= largeRead/2 {
		c.runSize = int32(min(runFrames*size, largeRead))
	}
}

// TakeInput transfers the connection's input buffer to the caller, so that frame, a slice of the input
// of Session.Data, stays valid without a copy. It returns nil if c is nil, if frame is not in a buffer
// that c owns, or if frame is too small to justify keeping the buffer. The caller may pass the buffer
// to bufpool.Put after Data has returned.
func (c *Conn) TakeInput(frame []byte) (buffer []byte) {
	if c == nil || !c.reading || !worthKeeping(c.in, len(frame)) {
		return nil
	}
	if at := cap(c.in) - cap(frame); at < 0 || at >= len(c.in) || &c.in[at] != &frame[0] {
		return nil
	}
	buffer, c.in = c.in, nil
	return buffer
}

// read reads once from the socket and delivers the bytes to the session. shared is the read buffer
// that all connections of the loop use.
func (c *Conn) read(shared []byte) (n int, err error) {
	c.loop.enter()
	defer c.loop.leave()
	fd, have := c.fd, len(c.in)
	switch {
	case max(have, c.expectedInput) < int(c.runSize)/2 && have < len(shared) && c.tls == nil && !c.paused && !c.closing:
		n, err = c.readShared(shared[:min(int(c.runSize), len(shared))])
		if have+n == len(shared) && len(shared) < largeRead { // only a loop that needs the memory gets it
			c.loop.poller.input = make([]byte, largeRead)
		}
	case have == 0 && c.anticipated > inputSize && c.anticipated <= largeRead && c.tls == nil && !c.paused && !c.closing:
		return c.readAnticipated()
	case have == 0 || c.tls != nil || c.paused || c.closing:
		if n, err = sock.Read(fd, shared[:inputSize]); n > 0 {
			c.arrived(shared[:n:n])
		}
	case max(have, c.expectedInput) <= inputSize:
		return c.readShared(shared[:min(have+c.readSize(), mediumRead)])
	default:
		c.in = bufpool.Grow(c.in, 1)
		if n, err = sock.Read(fd, c.in[have:min(have+c.readSize(), cap(c.in))]); n > 0 {
			c.in, c.activity.seen = c.in[:have+n], true
			c.deliver(c.in)
		}
	}
	return n, err
}

// readShared reads into a part of the loop's buffer, after a copy of the unconsumed bytes, and delivers both to
// the session.
func (c *Conn) readShared(b []byte) (n int, err error) {
	have := len(c.in)
	if n, err = sock.Read(c.fd, b[have:]); n > 0 {
		copy(b, c.in)
		c.in, c.activity.seen = c.in[:0], true
		c.deliver(b[: have+n : have+n])
	}
	return n, err
}

// readAnticipated reads into a pooled buffer that fits the frame size given to Anticipate, and
// delivers the bytes to the session.
func (c *Conn) readAnticipated() (n int, err error) {
	size := c.anticipated + readAhead
	b := bufpool.Get(size)
	if n, err = sock.Read(c.fd, b[:size]); n <= 0 {
		bufpool.Put(b)
		return n, err
	}
	if n < mediumFrame { // probably a small frame, which must not hold the buffer if it has to wait
		c.arrived(b[:n:n])
		bufpool.Put(b)
		return n, nil
	}
	c.in, c.activity.seen = b[:n], true
	c.deliver(c.in)
	return n, nil
}

// readSize returns how many bytes to ask for in the next socket read. If the expected request or reply
// is small, the read is small too, which limits how long one connection occupies the event loop. Large
// messages take less work per byte, so they get larger reads.
func (c *Conn) readSize() int {
	if c.expectedInput < mediumFrame {
		return inputSize
	}
	if missing := c.expectedInput - len(c.in); missing > inputSize {
		return min(missing+readAhead, largeRead) // read little beyond the frame, because those bytes have to be copied
	}
	return mediumRead
}

// arrived processes raw bytes from the socket, decrypting them if necessary.
func (c *Conn) arrived(in []byte) {
	c.activity.seen = true
	if c.tls == nil {
		c.received(in)
		return
	}
	if c.closing || c.closed {
		return
	}
	b := plaintextBuffers.Get().(*[]byte)
	text, err := c.tls.decrypt((*b)[:0], in)
	if len(c.tls.wire.out) > 0 { // a TLS alert, or the response to a key update
		c.writeCiphertext()
		c.markDirty()
	}
	if len(text) > 0 {
		c.received(text)
	}
	if cap(text) <= keepBuffer*2 {
		*b = text[:0]
	}
	plaintextBuffers.Put(b)
	switch {
	case err == nil:
	case err != io.EOF:
		c.CloseAfterWrite()
	case c.paused, c.yielded:
		c.endedWhilePaused = true
	default:
		c.halfCloseTLS()
	}
}

// received appends new input to any earlier unconsumed input, and passes the result to the session
// unless the connection is paused.
func (c *Conn) received(in []byte) {
	if c.closing || c.closed {
		return
	}
	if len(c.in) > 0 || c.paused {
		c.in = append(bufpool.Grow(c.in, len(in)), in...)
		in = c.in
	}
	if !c.paused {
		c.deliver(in)
	}
}

// deliver passes input to Session.Data and keeps the unconsumed bytes in c.in. The argument must be
// c.in itself, unless c.in is empty.
func (c *Conn) deliver(in []byte) {
	c.reading, c.expectedInput, c.anticipated, c.runSize = true, 0, 0, 0
	n := c.session.Data(c, in)
	c.reading = false
	if c.closed {
		return
	}
	if n == len(in) && cap(c.in) <= keepBuffer {
		c.in = c.in[:0]
	} else {
		c.keepInput(in[n:])
	}
	if len(c.out) == 0 && cap(c.out) > keepBuffer { // release a large output buffer that Buf obtained but nothing was written to
		bufpool.Put(c.out)
		c.out = nil
	}
	if c.closing {
		c.markDirty()
	}
}

// keepInput moves the unconsumed bytes to the front of a buffer that suits the expected frame.
func (c *Conn) keepInput(rest []byte) {
	old, need := c.in, len(rest)
	if c.expectedInput > max(inputSize, need) {
		need = c.expectedInput
	}
	switch {
	case len(old) > 0 && len(rest) == len(old): // nothing was consumed
		if need > cap(old) {
			c.in = bufpool.Grow(old, need+readAhead-len(old))
		}
	case need <= inputSize && cap(old) <= keepBuffer, need <= cap(old) && need >= cap(old)/4:
		c.in = append(old[:0], rest...)
	default:
		if need > inputSize {
			need += readAhead
		}
		c.in = append(bufpool.Get(need), rest...)
		bufpool.Put(old)
	}
}
