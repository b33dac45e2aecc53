package commands

import (
	"strconv"

	"holdfast/backend/internal/splice"
	"holdfast/backend/internal/store/types"
)

// A long string in a reply is spliced instead of copied into Ctx.Out: it stays in the store, pinned so
// that its memory is not changed or freed, and Ctx.Splices records its position in the reply. Code
// that needs the bytes of a reply must therefore call Inline first, and code that discards another
// command's reply must call Truncate.

// maxSpliced is the maximum number of bytes that the replies to one batch of requests may reference in
// the store instead of copying. It also bounds the copy that is needed when a command modifies a
// string that a reply still references.
const maxSpliced = 32 << 20

// AllowSplices lets replies reference large values in the store instead of copying them, until
// c.Splices is reset. The total is limited, so that there is enough memory to copy the values later if
// necessary.
func (c *Ctx) AllowSplices() { c.Splices.Allow(int(min(c.Memory.Ample/2, maxSpliced))) }

// bulkPinned replies with value, a result of GetPinned, as a bulk string. If pin is not nil, the reply
// references the value in the store instead of copying it, and takes ownership of the pin that keeps
// the value in place.
func (c *Ctx) bulkPinned(value []byte, pin *types.Pin) {
	if pin == nil {
		c.Bulk(value)
		return
	}
	c.Out = append(strconv.AppendInt(append(c.Out, '$'), int64(len(value)), 10), "\r\n"...)
	c.Splices.Add(splice.Splice{At: len(c.Out), Data: value, Owner: pin})
	c.Out = append(c.Out, "\r\n"...)
}

// Truncate discards the replies in c.Out[at:], including their references to values in the store.
func (c *Ctx) Truncate(at int) {
	c.Out = c.Out[:at]
	c.Splices.Drop(at)
}

// Inline makes the replies in c.Out[at:] self-contained. Large values that they reference in the store
// are copied into c.Out.
func (c *Ctx) Inline(at int) { c.Out = c.Splices.Inline(c.Out, at) }
