package netio

import (
	"bytes"

	"holdfast/backend/internal/sock"
	"holdfast/backend/internal/splice"
)

// CanSplice reports whether the connection can send data without first copying it into the output
// buffer (see SetBufSpliced).
func (c *Conn) CanSplice() bool { return c.tls == nil && !c.strict }

// SetBufSpliced is like SetBuf, but also takes splices: external data to send, without copying, at
// given offsets of b. The offsets must be in ascending order and lie in the part of b that was
// appended since Buf.
func (c *Conn) SetBufSpliced(b []byte, splices []splice.Splice) {
	c.out = b
	c.splices = append(c.splices, splices...)
	if c.closed {
		c.dropOutput()
	}
	c.markDirty()
}

// splicedBytes returns the size of the unflushed output that is referenced by c.splices rather than
// copied into the buffer.
func (c *Conn) splicedBytes() (n int) {
	for i := range c.splices {
		n += len(c.splices[i].Data)
	}
	return n
}

// writeSpliced writes b, with the data of c.splices inserted at their offsets, in one system call. It
// queues the bytes that the kernel does not accept.
func (c *Conn) writeSpliced(b []byte) {
	written := 0
	if c.Untaken() == 0 {
		written = c.writeVector(interleave(make([][]byte, 0, sock.MaxVector), b, c.splices))
	}
	unwritten := func(p []byte) []byte {
		n := min(written, len(p))
		written -= n
		return p[n:]
	}
	from := 0
	for _, s := range c.splices {
		if rest := unwritten(b[from:s.At]); len(rest) >= bufferSize {
			c.sending.addCopy(rest)
		} else if len(rest) > 0 { // usually just a RESP header; clone it, because addCopy would allocate a whole buffer
			c.sending.add(bytes.Clone(rest), nil)
		}
		s.Data, from = unwritten(s.Data), s.At
		c.sending.addSplice(s)
	}
	c.sending.addCopy(unwritten(b[from:]))
	clear(c.splices)
	if c.splices = c.splices[:0]; cap(c.splices) > sock.MaxVector {
		c.splices = nil
	}
}

// interleave appends the pieces of b and the splices between them to vector, as many as it has room for.
func interleave(vector [][]byte, b []byte, splices []splice.Splice) [][]byte {
	from := 0
	for _, s := range splices {
		if len(vector)+3 > cap(vector) {
			return vector
		}
		vector, from = append(vector, b[from:s.At], s.Data), s.At
	}
	return append(vector, b[from:])
}

// dropOutput discards all output. It does not recycle buffers, to which the current handler may still refer.
func (c *Conn) dropOutput() {
	for _, s := range c.splices {
		s.Owner.Release()
	}
	for _, s := range c.sending.segments {
		s.release()
	}
	c.out, c.splices, c.sending = nil, nil, sendQueue{}
}
