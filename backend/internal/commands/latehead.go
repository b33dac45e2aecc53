package commands

// For some replies, the number of elements is known only after they are written. The command saves the
// reply's start offset (at := len(c.Out)) and appends the elements. It then calls one of the functions
// below to insert the RESP header at that offset.

// arrayAt inserts the header of an n-element array before the elements in c.Out[at:].
func (c *Ctx) arrayAt(at, n int) {
	end := len(c.Out)
	c.Array(n)
	c.headAt(at, end)
}

// setAt inserts the header of an n-element set before the elements in c.Out[at:].
func (c *Ctx) setAt(at, n int) {
	end := len(c.Out)
	c.Set(n)
	c.headAt(at, end)
}

// MapAt inserts the header of a map of n pairs before the pairs in c.Out[at:].
func (c *Ctx) MapAt(at, n int) {
	end := len(c.Out)
	c.Map(n)
	c.headAt(at, end)
}

// headAt moves the RESP header in c.Out[end:] in front of the elements in c.Out[at:end].
func (c *Ctx) headAt(at, end int) {
	var buf [64]byte
	head := append(buf[:0], c.Out[end:]...)
	copy(c.Out[at+len(head):], c.Out[at:end])
	copy(c.Out[at:], head)
}
