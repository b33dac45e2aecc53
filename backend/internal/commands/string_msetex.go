package commands

import (
	"math"
	"slices"
)

// msetex implements MSETEX numkeys key value [key value ...] [options]. It is replicated as one SET for
// each key. If the store fills up midway, replicas therefore get exactly the pairs that were stored.
func msetex(c *Ctx) {
	n, ok := c.integerIn(1, 1, math.MaxInt32, "ERR invalid numkeys value")
	if !ok {
		return
	}
	if 2*n > int64(len(c.Args)-2) {
		c.Err("ERR wrong number of key-value pairs")
		return
	}
	pairs := c.Args[2:][:2*n]
	o, ok := c.setOptions(2+len(pairs), forMsetex)
	if !ok {
		return
	}
	expire, ok := c.expiryToSet(&o)
	if !ok {
		return
	}
	for pair := range slices.Chunk(pairs, 2) {
		if (o.nx || o.xx) && c.DB.Has(pair[0]) == o.nx {
			c.Int(0)
			return
		}
	}
	for pair := range slices.Chunk(pairs, 2) {
		key, value := pair[0], pair[1]
		if c.failed(c.DB.Set(key, value, expire)) {
			return
		}
		c.Changed(1)
		if o.until.arg != 0 {
			c.Notify(Generic, "expire", key) // Redis sends the two events in this order, unlike for SET
		}
		c.Notify(String, "set", key)
		c.propagateString(key, value, expire)
	}
	c.Int(1)
}
