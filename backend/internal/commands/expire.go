package commands

import (
	"math"

	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

var expireRows = []Row{
	{"expire", func(c *Ctx) { c.expireCommand(moment{arg: 2, seconds: true, relative: true}) }},
	{"expireat", func(c *Ctx) { c.expireCommand(moment{arg: 2, seconds: true}) }},
	{"expiretime", func(c *Ctx) { c.ttl(1000, false) }},
	{"persist", persist},
	{"pexpire", func(c *Ctx) { c.expireCommand(moment{arg: 2, relative: true}) }},
	{"pexpireat", func(c *Ctx) { c.expireCommand(moment{arg: 2}) }},
	{"pexpiretime", func(c *Ctx) { c.ttl(1, false) }},
	{"pttl", func(c *Ctx) { c.ttl(1, true) }},
	{"ttl", func(c *Ctx) { c.ttl(1000, true) }},
}

// past reports whether the expiry time ms has passed, so that the key must be deleted at once. It is
// always false for a command from the master or the AOF, because the master sends an explicit DEL when
// a key expires.
func (c *Ctx) past(ms int64) bool { return ms <= c.Now && !c.Replaying }

// expireAway deletes a key whose new expiry lies in the past.
func (c *Ctx) expireAway(key []byte) {
	c.DB.Delete(key)
	c.Changed(1)
	c.Notify(Generic, "del", key)
	c.Propagate(deletion(c.Options.LazyExpire), key)
}

// expire sets the expiry of an existing key to the Unix time ms, and reports whether it succeeded. If
// the store is full, an error replaces the reply in c.Out[at:].
func (c *Ctx) expire(key []byte, ms int64, at int) bool {
	// Store at least 1, because 0 means no expiry. A time from the master or the AOF may be zero or
	// negative.
	if _, err := c.DB.SetExpire(key, max(ms, 1)); err != nil {
		c.Out = c.Out[:at]
		c.Err(err.Error())
		return false
	}
	c.Changed(1)
	c.Notify(Generic, "expire", key)
	var digits [types.MaxIntLen]byte
	c.Propagate(wordPexpireat, key, types.AppendInt(digits[:0], ms))
	return true
}

// conditions holds the NX, XX, GT and LT options of EXPIRE and its variants.
type conditions struct{ nx, xx, gt, lt bool }

func (c *Ctx) conditions() (o conditions, ok bool) {
	for _, arg := range c.Args[3:] {
		switch {
		case is(arg, "nx"):
			o.nx = true
		case is(arg, "xx"):
			o.xx = true
		case is(arg, "gt"):
			o.gt = true
		case is(arg, "lt"):
			o.lt = true
		default:
			c.Err("ERR Unsupported option " + string(arg))
			return o, false
		}
	}
	switch {
	case o.nx && (o.xx || o.gt || o.lt):
		c.Err("ERR NX and XX, GT or LT options at the same time are not compatible")
		return o, false
	case o.gt && o.lt:
		c.Err("ERR GT and LT options at the same time are not compatible")
		return o, false
	}
	return o, true
}

// allow reports whether the options permit replacing the key's present expiry with ms. For GT and LT,
// a key without an expiry counts as having an infinite time to live.
func (o conditions) allow(ms, present int64) bool {
	lasting := present == store.NoExpire
	return !(o.nx && !lasting || o.xx && lasting ||
		o.gt && (lasting || ms <= present) || o.lt && !lasting && ms >= present)
}

func (c *Ctx) expireCommand(m moment) {
	o, ok := c.conditions()
	if !ok {
		return
	}
	ms, ok := c.anyMoment(m)
	if !ok {
		return
	}
	key := c.Args[1]
	present, ok := c.DB.OldExpire(key)
	if !ok || !o.allow(ms, present) {
		c.Int(0)
		return
	}
	at := len(c.Out)
	c.Int(1)
	if c.past(ms) {
		c.expireAway(key)
		return
	}
	c.expire(key, ms, at)
}

// anyMoment parses the expiry argument that m describes and returns it as Unix time in ms. Unlike
// Ctx.moment, it accepts zero and negative values.
func (c *Ctx) anyMoment(m moment) (ms int64, ok bool) {
	if ms, ok = c.integer(m.arg); !ok {
		return 0, false
	}
	if m.seconds {
		if ms > math.MaxInt64/1000 || ms < math.MinInt64/1000 {
			c.badExpiry()
			return 0, false
		}
		ms *= 1000
	}
	if m.relative {
		if ms > math.MaxInt64-c.Now {
			c.badExpiry()
			return 0, false
		}
		ms += c.Now
	}
	return ms, true
}

// ttl replies with the key's remaining lifetime if left is true, and otherwise with its expiry time.
// The unit parameter is 1000 for a reply in seconds and 1 for milliseconds. The reply is -1 if the key
// has no expiry and -2 if it does not exist.
func (c *Ctx) ttl(unit int64, left bool) {
	ms, ok := c.DB.ExpireOf(c.Args[1])
	switch {
	case !ok:
		c.Int(-2)
		return
	case ms == store.NoExpire:
		c.Int(-1)
		return
	}
	if left {
		ms = max(ms-c.Now, 0)
	}
	rounded := ms / unit
	if unit > 1 && ms%unit >= unit/2 {
		rounded++
	}
	c.Int(rounded)
}

func persist(c *Ctx) {
	done := c.DB.Persist(c.Args[1])
	if done {
		c.Changed(1)
		c.Notify(Generic, "persist", c.Args[1])
	}
	c.Flag(done)
}
