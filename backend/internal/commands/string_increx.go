package commands

import "holdfast/backend/internal/store"

// increxOptions are the options of INCREX.
type increxOptions struct {
	by, lower, upper int // argument indexes of the increment and the bounds; 0 if not given
	float            bool
	saturate         bool // stop at a bound instead of leaving the number unchanged
	persist          bool
	enx              bool // set the expiry only if the key has none
	until            moment
}

// increxOptions parses the options of INCREX. Each may be given once.
func (c *Ctx) increxOptions() (o increxOptions, ok bool) {
	for i := 2; i < len(c.Args); i++ {
		arg, more := c.Args[i], i+1 < len(c.Args)
		m, timed := expiryWord(arg)
		switch {
		case more && o.by == 0 && (is(arg, "byint") || is(arg, "byfloat")):
			i++
			o.by, o.float = i, is(arg, "byfloat")
			if !c.validIncrement(i, o.float) {
				return o, false
			}
		case more && o.lower == 0 && is(arg, "lbound"):
			i++
			o.lower = i
		case more && o.upper == 0 && is(arg, "ubound"):
			i++
			o.upper = i
		case more && timed && o.until.arg == 0 && !o.persist:
			i++
			o.until = m
			o.until.arg = i
		case !o.saturate && is(arg, "saturate"):
			o.saturate = true
		case !o.enx && !o.persist && is(arg, "enx"):
			o.enx = true
		case !o.enx && !o.persist && o.until.arg == 0 && is(arg, "persist"):
			o.persist = true
		default:
			c.Err(errSyntax)
			return o, false
		}
	}
	return o, true
}

// validIncrement checks argument i, and replies with an error if INCREX cannot add it.
func (c *Ctx) validIncrement(i int, float bool) bool {
	if !float {
		_, ok := integerCounter.read(c, "Increment", c.Args[i])
		return ok
	}
	by, ok := floatCounter.read(c, "Increment", c.Args[i])
	if ok && !by.Finite() {
		c.Err("ERR BYFLOAT increment cannot be Infinity")
		return false
	}
	return ok
}

// increx implements INCREX, which replies with the new number and with the amount that it has added.
func increx(c *Ctx) {
	switch o, ok := c.increxOptions(); {
	case !ok:
	case o.float:
		increxWith(c, o, &floatCounter)
	default:
		increxWith(c, o, &integerCounter)
	}
}

func increxWith[N any](c *Ctx, o increxOptions, kind *counterKind[N]) {
	step, ok := kind.step(c, o)
	if !ok {
		return
	}
	if o.enx && o.until.arg == 0 {
		c.Err("ERR ENX flag requires an expiration")
		return
	}
	until, ok := c.moment(o.until)
	if !ok {
		return
	}
	old, ok := kind.stored(c, c.Args[1])
	if !ok {
		return
	}
	sum, clamped := kind.advance(old, step)
	if clamped && !o.saturate {
		kind.replyPair(c, old, kind.zero)
		return
	}
	added, ok := kind.subtract(sum, old)
	if !ok {
		c.Err(kind.errDistance)
		return
	}
	if c.storeCounter(kind.format(sum), kind.event, o, until) {
		kind.replyPair(c, sum, added)
	}
}

// storeCounter writes the result of INCREX and applies the expiry options; until is the requested
// expiry, or 0. The write is replicated as SET. It returns false after an error reply.
func (c *Ctx) storeCounter(value []byte, event string, o increxOptions, until int64) bool {
	key := c.Args[1]
	present, found := c.DB.OldExpire(key)
	expiring := found && present != store.NoExpire
	expire, expiryEvent := int64(store.KeepExpire), ""
	switch {
	case o.persist && expiring:
		expire, expiryEvent = store.NoExpire, "persist"
	case until == 0 || o.enx && expiring:
	case c.past(until):
		if found {
			c.expireAway(key)
		}
		return true
	default:
		expire, expiryEvent = until, "expire"
	}
	if !c.setString(key, value, expire, event, len(c.Out)) {
		return false
	}
	if expiryEvent != "" {
		c.Notify(Generic, expiryEvent, key)
	}
	c.propagateString(key, value, expire)
	return true
}
