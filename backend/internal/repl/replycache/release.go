package replycache

import (
	"time"

	"holdfast/backend/protocol"
)

// A reply may hold a value that has since been deleted, and takes room from the replies that are still needed. So the
// cache drops it as soon as it can. A dropped request must never look like one that has not run:
//
//  1. A link that loses replies keeps its entry, in which they count as missing.
//  2. An entry goes without a trace only when its proxy has said that it will never ask. A broken connection does not
//     say that.

const (
	// abandonAfter is how long after a link's last write its replies are kept for a proxy that sends no receipt.
	abandonAfter = 9 * time.Minute
	// linkShare is how many bytes of replies a link keeps, whatever the others write.
	linkShare = 2 << 10
	// linksPerRoom is how many links' shares fill half of maxBytes.
	linksPerRoom = 4096
	// maxRooms is how many times maxBytes the cache may hold. With still more links, their shares are smaller.
	maxRooms = 8
)

// room returns how many bytes of replies the cache may hold now.
func (c *Cache) room() int { return maxBytes * min(1+len(c.links)/linksPerRoom, maxRooms) }

// Release applies a receipt. It returns false if replicas need not get it. They may have replies that this cache has lost.
func (c *Cache) Release(r protocol.Receipt) bool {
	e, ends := c.links[r.Link], r.Through == protocol.WholeLink
	if e == nil {
		return ends && (c.blind || c.incomplete)
	}
	l := e.Value.(*link)
	if !ends && !l.shrunk && l.replies.n+l.overtaken.n == 0 {
		return false
	}
	l.shrunk = l.shrunk && r.Through < l.missing
	if c.dropThrough(l, r.Through); ends {
		c.remove(e)
	}
	return true
}

// dropThrough applies rule 1 to the requests up to number seq.
func (c *Cache) dropThrough(l *link, seq uint64) {
	l.missing = max(l.missing, seq)
	c.bytes -= l.replies.erase(seq)
	c.overtakenBytes -= l.overtaken.erase(seq)
}

// Abandoned returns receipts for the replies that have waited for abandonAfter. now is the node's uptime. The cache
// dates its links by these calls.
func (c *Cache) Abandoned(now time.Duration) (receipts []protocol.Receipt) {
	if c.bytes == 0 {
		return nil
	}
	for e := c.order.Front(); e != nil; e = e.Next() {
		switch l := e.Value.(*link); {
		case l.quietSince == 0:
			l.quietSince = now
		case l.replies.n > 0 && now-l.quietSince >= abandonAfter:
			receipts = append(receipts, protocol.Receipt{Link: l.id, Through: l.replies.last()})
		}
	}
	return receipts
}

// shrink frees a quarter of the room, so that it need not run for every write. It takes from the links that have gone
// longest without a write: at first the older half of their replies, which their proxies most likely have.
func (c *Cache) shrink() {
	target, share := c.room()/4*3, min(linkShare, linkShare*linksPerRoom*maxRooms/len(c.links))
	for _, halve := range []bool{true, false} {
		for e := c.order.Front(); e != nil && c.bytes > target; e = e.Next() {
			l := e.Value.(*link)
			had := l.replies.size()
			for l.replies.size() > share && (!halve || l.replies.size() > had/2 && l.replies.n > 1) {
				l.missing = l.replies.dropFirst()
			}
			if freed := had - l.replies.size(); freed > 0 {
				c.bytes, l.shrunk = c.bytes-freed, true
				l.replies.compact()
			}
		}
	}
}
