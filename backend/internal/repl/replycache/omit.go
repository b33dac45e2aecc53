package replycache

import "holdfast/backend/protocol"

// Omit records that this node does not know which requests caused the stream just before end, because the
// append-only file has omitted their messages. Any link may have published, so the cache evicts them all.
// The senders of the following writes are unknown too, until a mark names one.
func (c *Cache) Omit(end protocol.Position) {
	for len(c.links) > 0 {
		c.remove(c.order.Front())
	}
	end.Offset-- // a request that had not run at end is not among them
	c.miss(end)
	c.blind, c.last = false, lastUnit{unknown: true, omitted: true}
}
