package commands

import (
	"math"

	"holdfast/backend/internal/store/types"
)

func hincrby(c *Ctx) {
	by, ok := c.integer(3)
	if !ok {
		return
	}
	h, err := c.makeHash(c.Args[2:])
	if c.failed(err) {
		return
	}
	old, problem := int64(0), ""
	if value, found := h.Get(c.Args[2]); found {
		if old, ok = types.ParseInt(value); !ok {
			problem = "ERR hash value is not an integer"
		}
	}
	if by < 0 && old < math.MinInt64-by || by > 0 && old > math.MaxInt64-by {
		problem = errOverflow
	}
	if problem != "" {
		h.Done(false)
		c.Err(problem)
		return
	}
	var digits [types.MaxIntLen]byte
	h.SetWithExpiry(c.Args[2], types.AppendInt(digits[:0], old+by), types.KeepExpiry)
	c.hashChanged(&h, "hincrby", 1)
	c.Int(old + by)
}

// hincrbyfloat is replicated as an HSET of its result, because floating-point results may differ
// between machines. HPEXPIREAT then restores the field's expiry, which also works on a replica that
// runs Redis 7.4 and so lacks HSETEX.
func hincrbyfloat(c *Ctx) {
	by, ok := types.ParseLongDouble(c.Args[3])
	switch {
	case !ok:
		c.Err(errNotFloat)
		return
	case !by.Finite():
		c.Err("ERR value is NaN or Infinity")
		return
	}
	h, err := c.makeHash(c.Args[2:])
	if c.failed(err) {
		return
	}
	sum, problem := by, ""
	if value, found := h.Get(c.Args[2]); found {
		old, ok := types.ParseLongDouble(value)
		if !ok {
			problem = "ERR hash value is not a float"
		} else if sum, ok = old.Add(by); !ok {
			problem = errNaN
		}
	}
	if problem != "" {
		h.Done(false)
		c.Err(problem)
		return
	}
	text := sum.Append(make([]byte, 0, 64))
	expiry := int64(0)
	if h.NextExpiry() != 0 {
		expiry, _ = h.Expiry(c.Args[2])
	}
	h.SetWithExpiry(c.Args[2], text, expiry)
	c.hashChanged(&h, "hincrbyfloat", 1)
	c.Bulk(text)
	c.Propagate([]byte("HSET"), c.Args[1], c.Args[2], text)
	if expiry != 0 {
		c.propagateFieldExpiry(expiry, c.Args[2:3])
	}
}
