package commands

import (
	"math"

	"holdfast/backend/netio/bufpool"
)

// Memory limits the working memory that requests may allocate. The node keeps it up to date.
type Memory struct {
	// Ample is a lower bound on the available memory, in bytes.
	Ample int64
	// Ask is called before a request allocates 1 MiB or more. It returns the text of the error reply
	// if there is not enough memory, and "" otherwise.
	Ask func(bytes int64) (refusal string)
}

// unasked is the number of bytes that a request may allocate without calling Memory.Ask.
const unasked = 1 << 20

// Affords reports whether the request may allocate the given number of bytes, and replies with an error
// if not. A command that needs much memory calls it before changing anything, so that the kernel's OOM
// killer does not end the process.
func (c *Ctx) Affords(bytes int64) bool {
	if bytes < unasked || c.Memory == nil {
		return true
	}
	if refusal := c.Memory.Ask(bytes); refusal != "" {
		c.Err(refusal)
		return false
	}
	return true
}

// affordsString reports whether there is memory to grow a string from old to size bytes, and replies
// with an error if not. It checks only when the length crosses a MiB boundary, where the whole string
// may have to be reallocated.
func (c *Ctx) affordsString(old, size int) bool {
	return size>>20 <= old>>20 || c.Affords(int64(size))
}

// affordsCopies reports whether there is memory for the given number of copies of the keys' values,
// and replies with an error if not.
func (c *Ctx) affordsCopies(times int64, keys ...[]byte) bool {
	return c.affordsPart(times, math.MaxInt, keys...)
}

// plenty reports whether the given number of copies of the whole data set would fit in memory, in
// which case individual values need not be measured.
func (c *Ctx) plenty(times int64) bool {
	return c.Memory == nil || c.Store.UsedMemory()*times <= c.Memory.Ample
}

// affordsPart reports whether there is enough memory to copy n elements from the value of each key,
// and replies with an error if not. The first parameter is the number of copies needed.
func (c *Ctx) affordsPart(times int64, n int, keys ...[]byte) bool {
	if c.plenty(times) {
		return true
	}
	bytes := int64(0)
	for _, key := range keys {
		bytes += c.DB.PartUsage(key, n)
	}
	return c.Affords(bytes * times)
}

// growth tracks the size of a result that is built incrementally. Each time the size doubles, it
// checks that enough memory is available.
type growth struct {
	size, asked int
	refused     bool // memory was refused and the error reply has been written
}

// add records that the result grows by n bytes, and reports whether there is enough memory.
func (t *growth) add(c *Ctx, n int) bool {
	if t.size += n; t.size > max(t.asked, unasked) && !t.refused {
		t.asked = 2 * t.size
		t.refused = !c.Affords(int64(t.asked))
	}
	return !t.refused
}

// A reply may turn out to be too large only after most of it has been built. The rest is then omitted
// and the node sends an error instead. A command that removes the elements it returns must check
// CutShort before removing them.

// aroundBulk is the number of extra bytes reserved in the reply buffer for what comes between two bulk
// strings, such as integers and array headers.
const aroundBulk = 256

// TooLong is the size in bytes to which an unfinished reply is padded. A command may leave a very
// large reply unfinished if nobody will read it (Ctx.Unread).
const TooLong = 128 << 10

// extend makes room for n more bytes of the reply and reports whether there was enough memory.
func (c *Ctx) extend(n int) bool {
	if c.refusal != "" {
		return false
	}
	size := len(c.Out) + n + aroundBulk
	if size >= unasked && c.Unread {
		if missing := TooLong - len(c.Out); missing > 0 {
			c.Out = append(c.Out, make([]byte, missing)...)
		}
		return false
	}
	if size < unasked || c.Memory == nil {
		c.Out = bufpool.Grow(c.Out, n+aroundBulk)
		return true
	}
	size += size / 4
	// Ask for twice the size, because a reply that cannot be sent immediately may be copied.
	if c.refusal = c.Memory.Ask(2 * int64(size)); c.refusal != "" {
		return false
	}
	c.Out = bufpool.Grow(c.Out, size-len(c.Out))
	return true
}

// CutReply abandons the reply that is being built. The node replies with the error instead.
func (c *Ctx) CutReply(refusal string) { c.refusal = refusal }

// CutShort reports whether a part of the reply was left out.
func (c *Ctx) CutShort() bool { return c.refusal != "" }

// RefuseReply replaces the incomplete reply in c.Out[at:] with the error that explains why it was cut
// short.
func (c *Ctx) RefuseReply(at int) {
	c.Truncate(at)
	if c.dirty == 0 {
		c.effects.reset()
		c.Err(c.refusal)
		return
	}
	c.Err(c.refusal + ". The command was executed, and its reply is lost")
}
