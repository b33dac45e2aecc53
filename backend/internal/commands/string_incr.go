package commands

import (
	"math"

	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

func incr(c *Ctx) { c.add(1) }

func decr(c *Ctx) { c.add(-1) }

func incrby(c *Ctx) {
	if by, ok := c.integer(2); ok {
		c.add(by)
	}
}

func decrby(c *Ctx) {
	by, ok := c.integer(2)
	switch {
	case !ok:
	case by == math.MinInt64:
		c.Err("ERR decrement would overflow")
	default:
		c.add(-by)
	}
}

// add increments the integer stored at the request's key and replies with the result. A missing key
// counts as 0.
func (c *Ctx) add(by int64) {
	s, found, err := c.DB.EditString(c.Args[1])
	if c.failed(err) {
		return
	}
	old := int64(0)
	if found {
		var ok bool
		if old, ok = types.ParseInt(s.Bytes); !ok {
			c.Err(errNotInt)
			return
		}
	}
	if by < 0 && old < math.MinInt64-by || by > 0 && old > math.MaxInt64-by {
		c.Err(errOverflow)
		return
	}
	var digits [types.MaxIntLen]byte
	if c.failed(s.Replace(types.AppendInt(digits[:0], old+by))) {
		return
	}
	c.Changed(1)
	c.Notify(String, "incrby", c.Args[1])
	c.Int(old + by)
}

// incrbyfloat is replicated as a SET of its result, because floating-point results may differ between
// machines.
func incrbyfloat(c *Ctx) {
	key := c.Args[1]
	text, found, err := c.DB.Old(key)
	if c.failed(err) {
		return
	}
	if !found {
		text = []byte("0")
	}
	old, ok := types.ParseLongDouble(text)
	if !ok {
		c.Err(errNotFloat)
		return
	}
	by, ok := types.ParseLongDouble(c.Args[2])
	if !ok {
		c.Err(errNotFloat)
		return
	}
	sum, finite := old.Add(by)
	if !finite {
		c.Err(errNaN)
		return
	}
	value := sum.Append(make([]byte, 0, 64))
	if c.setString(key, value, store.KeepExpire, "incrbyfloat", len(c.Out)) {
		c.Bulk(value)
		c.Propagate(wordSet, key, value, wordKeepTTL)
	}
}
