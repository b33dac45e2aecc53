package commands

import (
	"math"

	"holdfast/backend/internal/store/types"
)

// The replies of XDELEX and XACKDEL for one ID.
const (
	entryMissing    = -1
	entryRemoved    = 1
	entryReferenced = 2
)

// deleting holds the options of XDELEX and XACKDEL.
type deleting struct {
	refs refPolicy
	ids  [][]byte // not parsed yet, because they are not checked if the stream or group is missing
}

// deleting parses [KEEPREF | DELREF | ACKED] and IDS numids id ..., in any order, from argument i on.
func (c *Ctx) deleting(i int) (d deleting, ok bool) {
	for ; i < len(c.Args); i++ {
		if d.refs.parse(c.Args[i]) {
			continue
		}
		if !is(c.Args[i], "ids") || i+1 == len(c.Args) {
			c.Err(errSyntax)
			return d, false
		}
		n, ok := c.integerIn(i+1, 1, math.MaxInt64, "ERR Number of IDs must be a positive integer")
		if !ok {
			return d, false
		}
		rest := c.Args[i+2:]
		if n > int64(len(rest)) {
			c.Err("ERR The `numids` parameter must match the number of arguments")
			return d, false
		}
		d.ids = rest[:n]
		i += 1 + len(d.ids)
	}
	return d, true // the arity leaves no way to get here without IDS
}

func xdelex(c *Ctx) { c.deleteEntries(false) }

func xackdel(c *Ctx) { c.deleteEntries(true) }

// deleteEntries implements XDELEX and, if ack is true, XACKDEL, which has a group before its options.
func (c *Ctx) deleteEntries(ack bool) {
	s, found, err := c.DB.EditStream(c.Args[1])
	if c.failed(err) {
		return
	}
	r := streamRemoval{s: s.Stream}
	if ack {
		c.ackAndDelete(&r, found)
	} else {
		c.deleteByID(&r, found)
	}
	if !found {
		return
	}
	s.Done(len(r.deleted) > 0)
	c.Changed(r.propagate(c))
	if len(r.deleted) > 0 {
		c.Notify(Stream, "xdel", c.Args[1])
	}
}

func (c *Ctx) deleteByID(r *streamRemoval, found bool) {
	for _, id := range c.beginDeleting(r, 2, found) {
		switch {
		case r.release(id) != types.TrimRemove:
			c.Int(entryReferenced)
		case r.delete(id):
			c.Int(entryRemoved)
		default:
			c.Int(entryMissing)
		}
	}
}

func (c *Ctx) ackAndDelete(r *streamRemoval, found bool) {
	var g types.Group
	if found {
		g, found = r.s.Group(c.Args[2])
	}
	for _, id := range c.beginDeleting(r, 3, found) {
		switch {
		case !r.acknowledge(g, id):
			c.Int(entryMissing)
		case r.release(id) != types.TrimRemove:
			c.Int(entryReferenced)
		default:
			r.delete(id) // a pending entry that was deleted earlier counts as removed too
			c.Int(entryRemoved)
		}
	}
}

// beginDeleting parses the options from argument i on, sets the policy of r, begins the reply, and returns
// the IDs that still need their element of it. It returns none after an error, or if the stream or group
// was not found.
func (c *Ctx) beginDeleting(r *streamRemoval, i int, found bool) []types.StreamID {
	d, ok := c.deleting(i)
	if !ok {
		return nil
	}
	if !found {
		c.Array(len(d.ids))
		for range d.ids {
			c.Int(entryMissing)
		}
		return nil
	}
	ids, ok := c.strictIDs(d.ids)
	if ok {
		r.policy = d.refs
		c.Array(len(ids))
	}
	return ids
}
