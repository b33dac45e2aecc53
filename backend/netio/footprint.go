package netio

// Footprint returns how many bytes of memory the connection's buffers occupy.
func (c *Conn) Footprint() int {
	if c.closed {
		return 0
	}
	ciphertext := c.Untaken() - c.sending.bytes
	return cap(c.in) + len(c.out) + c.sending.memory + ciphertext
}

// TLSFootprint estimates the memory that crypto/tls keeps for the connection: its state, and a
// buffer that grows with the records received and never shrinks. It is 0 without TLS.
func (c *Conn) TLSFootprint() int {
	const state, largestBuffer = 6 << 10, 48 << 10
	if c.tls == nil {
		return 0
	}
	return state + min(2*c.tls.wire.largestInput, largestBuffer)
}

// Trim frees the empty buffers that the connection has kept for reuse.
func (c *Conn) Trim() {
	if len(c.in) == 0 && cap(c.in) > bufferSize {
		c.in = nil
	}
	if c.tls != nil && len(c.tls.wire.out) == 0 && cap(c.tls.wire.out) > bufferSize {
		c.tls.wire.out = nil
	}
}
