package commands

import (
	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

var hashRows = []Row{
	{"hset", hset},
	{"hsetnx", hsetnx},
	{"hmset", hmset},
	{"hget", hget},
	{"hmget", hmget},
	{"hdel", hdel},
	{"hlen", hlen},
	{"hstrlen", hstrlen},
	{"hexists", hexists},
	{"hkeys", hkeys},
	{"hvals", hvals},
	{"hgetall", hgetall},
	{"hincrby", hincrby},
	{"hincrbyfloat", hincrbyfloat},
	{"hrandfield", hrandfield},
	{"hscan", hscan},
}

// readHash opens the request's hash for reading. It first deletes those of the named fields that have
// expired.
func (c *Ctx) readHash(names [][]byte) (h types.Hash, found bool, err error) {
	c.DB.ExpireFields(c.Args[1], names, 1)
	return c.DB.Hash(c.Args[1])
}

// editHash is like readHash, but opens the hash for modification.
func (c *Ctx) editHash(names [][]byte) (h store.HashEdit, found bool, err error) {
	c.DB.ExpireFields(c.Args[1], names, 1)
	return c.DB.EditHash(c.Args[1])
}

// makeHash is like editHash, but takes field-value pairs, and returns an empty hash for a missing key.
func (c *Ctx) makeHash(pairs [][]byte) (store.HashEdit, error) {
	c.DB.ExpireFields(c.Args[1], pairs, 2)
	return c.DB.MakeHash(c.Args[1])
}

func hset(c *Ctx) {
	if created, ok := c.setFields(); ok {
		c.Int(int64(created))
	}
}

func hmset(c *Ctx) {
	if _, ok := c.setFields(); ok {
		c.OK()
	}
}

// setFields stores the field-value pairs of an HSET or HMSET request and returns how many fields are
// new.
func (c *Ctx) setFields() (created int, ok bool) {
	pairs := c.Args[2:]
	if len(pairs)%2 != 0 {
		c.wrongArity()
		return 0, false
	}
	h, err := c.makeHash(c.Args[2:])
	if c.failed(err) {
		return 0, false
	}
	h.Expect(len(pairs) / 2)
	for i := 0; i < len(pairs); i += 2 {
		if i%(2*pairsAhead) == 0 && len(pairs) >= pairsAhead { // few fields are not worth a second lookup of the key
			c.DB.PrefetchMembers(c.Args[1], firstKeys(pairs[i:]))
		}
		if h.Set(pairs[i], pairs[i+1]) {
			created++
		}
	}
	c.hashChanged(&h, "hset", len(pairs)/2)
	return created, true
}

// hashChanged finishes editing the hash h. If n, the number of changed fields, is positive, it counts
// the changes and sends the keyspace event.
func (c *Ctx) hashChanged(h *store.HashEdit, event string, n int) {
	gone := h.Done(n > 0)
	if n > 0 {
		c.Changed(n)
		c.event(Hash, event, c.Args[1], gone)
	}
}

func hsetnx(c *Ctx) {
	h, err := c.makeHash(c.Args[2:])
	if c.failed(err) {
		return
	}
	changes := 0
	if !h.Has(c.Args[2]) {
		h.Set(c.Args[2], c.Args[3])
		changes = 1
	}
	c.hashChanged(&h, "hset", changes)
	c.Int(int64(changes))
}

func hget(c *Ctx) {
	h, ok, err := c.readHash(c.Args[2:])
	if c.failed(err) {
		return
	}
	c.field(&h, ok, c.Args[2])
}

// field replies with a field's value, null if there is none.
func (c *Ctx) field(h *types.Hash, found bool, name []byte) {
	if found {
		if value, pin, ok := h.GetPinned(name, c.Splices.Room()); ok {
			c.bulkPinned(value, pin)
			return
		}
	}
	c.Null()
}

func hmget(c *Ctx) { c.getFields(c.Args[2:]) }

// getFields replies with the values of the named fields.
func (c *Ctx) getFields(names [][]byte) {
	h, ok, err := c.readHash(names)
	if c.failed(err) {
		return
	}
	c.Array(len(names))
	for _, name := range names {
		if c.Interrupted() {
			return
		}
		c.field(&h, ok, name)
	}
}

func hdel(c *Ctx) {
	h, ok, err := c.DB.EditHash(c.Args[1])
	if c.failed(err) {
		return
	}
	deleted := 0
	if ok {
		h.HideExpired(0) // like HLEN, HDEL counts an expired field that is still stored
		for _, name := range c.Args[2:] {
			if h.Delete(name) {
				deleted++
			}
		}
		c.hashChanged(&h, "hdel", deleted)
	}
	c.deleted(deleted)
}

// hlen includes the fields that have expired but are not deleted yet, as Redis does.
func hlen(c *Ctx) {
	h, ok, err := c.DB.Hash(c.Args[1])
	switch {
	case c.failed(err):
	case ok:
		c.Int(int64(h.Len()))
	default:
		c.Int(0)
	}
}

func hstrlen(c *Ctx) {
	h, ok, err := c.readHash(c.Args[2:])
	if c.failed(err) {
		return
	}
	var value []byte
	if ok {
		value, _ = h.Get(c.Args[2])
	}
	c.Int(int64(len(value)))
}

func hexists(c *Ctx) {
	h, ok, err := c.readHash(c.Args[2:])
	if !c.failed(err) {
		c.Flag(ok && h.Has(c.Args[2]))
	}
}

func hkeys(c *Ctx) { c.fields(true, false) }

func hvals(c *Ctx) { c.fields(false, true) }

func hgetall(c *Ctx) { c.fields(true, true) }

// fields replies with the whole hash: its names, its values, or a map of both.
func (c *Ctx) fields(names, values bool) {
	h, ok, err := c.DB.Hash(c.Args[1])
	if c.failed(err) {
		return
	}
	n := 0
	if ok {
		n = h.LiveLen()
	}
	if names && values {
		c.Map(n)
	} else {
		c.Array(n)
	}
	if !ok {
		return
	}
	h.Each(func(name, value []byte) bool {
		if names {
			c.Bulk(name)
		}
		if values {
			c.Bulk(value)
		}
		return !c.Interrupted()
	})
}

func hscan(c *Ctx) {
	h, found, err := c.DB.Hash(c.Args[1])
	s, ok := c.scanningValue(store.Hash, found, err)
	if !ok {
		return
	}
	at, n := len(c.Out), 0
	for count := range s.steps(c) {
		s.position = h.Scan(s.position, count, func(name, value []byte) {
			if !s.wants(c, name) {
				return
			}
			c.Bulk(name)
			n++
			if !s.namesOnly {
				c.Bulk(value)
				n++
			}
		})
	}
	c.scannedAt(at, s.position, n)
}
