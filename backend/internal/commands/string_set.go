package commands

import (
	"math"

	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

// setOptions are the options of SET, MSETEX and GETEX.
type setOptions struct {
	nx, xx  bool // set only if the key is missing (NX) or exists (XX)
	get     bool // reply with the old value
	keepTTL bool
	persist bool // GETEX: remove the expiry
	until   moment

	comparison comparison
	operand    int // index of the argument that the comparison uses
}

// setSyntax selects the command whose options are parsed. All accept EX, PX, EXAT and PXAT.
type setSyntax uint8

const (
	forSet    setSyntax = iota // also NX, XX, KEEPTTL, GET and the comparisons
	forMsetex                  // also NX, XX and KEEPTTL
	forGetex                   // also PERSIST
)

// moment identifies an expiry argument and its format.
type moment struct {
	arg      int // argument index; 0: no expiry given
	seconds  bool
	relative bool // relative to the current time
}

// setOptions parses the options that start at argument i.
func (c *Ctx) setOptions(i int, syntax setSyntax) (o setOptions, ok bool) {
	getex := syntax == forGetex
	for ; i < len(c.Args); i++ {
		arg, more := c.Args[i], i+1 < len(c.Args)
		m, timed := expiryWord(arg)
		lasting := o.keepTTL || o.persist
		switch {
		case !getex && !o.xx && is(arg, "nx"):
			o.nx = true
		case !getex && !o.nx && is(arg, "xx"):
			o.xx = true
		case syntax == forSet && is(arg, "get"):
			o.get = true
		case !getex && o.until.arg == 0 && is(arg, "keepttl"):
			o.keepTTL = true
		case getex && o.until.arg == 0 && is(arg, "persist"):
			o.persist = true
		case timed && more && !lasting && o.until.fits(m):
			i++
			o.until = m
			o.until.arg = i
		case syntax == forSet && more && o.accepts(comparisonNamed(arg)):
			i++
			o.comparison, o.operand = comparisonNamed(arg), i
		default:
			c.Err(errSyntax)
			return o, false
		}
	}
	return o, true
}

// accepts reports whether the comparison next may follow the options parsed so far. It may repeat an
// earlier comparison, but cannot follow a different condition.
func (o *setOptions) accepts(next comparison) bool {
	return next != noComparison && !o.nx && !o.xx && (o.comparison == noComparison || o.comparison == next)
}

// expiryToSet returns the expiry that o asks for, in the form that DB.Set takes.
func (c *Ctx) expiryToSet(o *setOptions) (expire int64, ok bool) {
	if o.keepTTL {
		return store.KeepExpire, true
	}
	return c.moment(o.until)
}

// fits reports whether the expiry option next may follow m in one request. An option such as EX may be
// repeated, and its last value counts, but different expiry options cannot be combined.
func (m moment) fits(next moment) bool {
	return m.arg == 0 || m.seconds == next.seconds && m.relative == next.relative
}

func expiryWord(arg []byte) (m moment, ok bool) {
	switch {
	case is(arg, "ex"):
		return moment{seconds: true, relative: true}, true
	case is(arg, "px"):
		return moment{relative: true}, true
	case is(arg, "exat"):
		return moment{seconds: true}, true
	case is(arg, "pxat"):
		return moment{}, true
	}
	return m, false
}

// moment parses the expiry argument that m describes and returns it as Unix time in ms, or 0 if the
// request has none. The argument must be positive, but an absolute time may lie in the past.
func (c *Ctx) moment(m moment) (ms int64, ok bool) {
	if m.arg == 0 {
		return 0, true
	}
	if ms, ok = c.integer(m.arg); !ok {
		return 0, false
	}
	if ms <= 0 || m.seconds && ms > math.MaxInt64/1000 {
		c.badExpiry()
		return 0, false
	}
	if m.seconds {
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

func (c *Ctx) badExpiry() { c.Err("ERR invalid expire time in '" + c.lowerName() + "' command") }

func set(c *Ctx) {
	if len(c.Args) == 3 {
		if c.setString(c.Args[1], c.Args[2], store.NoExpire, "set", len(c.Out)) {
			c.OK()
		}
		return
	}
	o, ok := c.setOptions(3, forSet)
	if !ok {
		return
	}
	expire, ok := c.expiryToSet(&o)
	if !ok {
		return
	}
	key, at := c.Args[1], len(c.Out)
	if o.get {
		if _, ok := c.replyString(key, 0); !ok {
			return
		}
		defer c.Store.SetTouch(c.Store.SetTouch(false)) // the read has counted as the access
	}
	passes, problem := c.maySet(key, &o)
	switch {
	case problem != "":
		c.Out = c.Out[:at]
		c.Err(problem)
	case !passes && !o.get:
		c.Null()
	case passes && c.setString(key, c.Args[2], expire, "set", at):
		c.finishSet(&o, expire)
	}
}

// finishSet completes a SET that has stored its value. Replicas get the request with an absolute
// expiry, and without GET or a comparison.
func (c *Ctx) finishSet(o *setOptions, expire int64) {
	if !o.get {
		c.OK()
	}
	if o.until.arg != 0 {
		c.Notify(Generic, "expire", c.Args[1])
	}
	if o.get || o.comparison != noComparison || o.until.seconds || o.until.relative {
		c.propagateString(c.Args[1], c.Args[2], expire)
	}
}

// propagateString replicates a call of DB.Set as an unconditional SET.
func (c *Ctx) propagateString(key, value []byte, expire int64) {
	switch expire {
	case store.NoExpire:
		c.Propagate(wordSet, key, value)
	case store.KeepExpire:
		c.Propagate(wordSet, key, value, wordKeepTTL)
	default:
		var digits [types.MaxIntLen]byte
		c.Propagate(wordSet, key, value, wordPXAT, types.AppendInt(digits[:0], expire))
	}
}

func setnx(c *Ctx) {
	if c.DB.Has(c.Args[1]) {
		c.Int(0)
		return
	}
	if c.setString(c.Args[1], c.Args[2], store.NoExpire, "set", len(c.Out)) {
		c.Int(1)
	}
}

func setex(c *Ctx) { c.setExpiring(moment{arg: 2, seconds: true, relative: true}) }

func psetex(c *Ctx) { c.setExpiring(moment{arg: 2, relative: true}) }

func (c *Ctx) setExpiring(m moment) {
	until, ok := c.moment(m)
	if !ok || !c.setString(c.Args[1], c.Args[3], until, "set", len(c.Out)) {
		return
	}
	c.OK()
	c.Notify(Generic, "expire", c.Args[1])
	c.propagateString(c.Args[1], c.Args[3], until)
}

// getex implements GETEX. Only the change of expiry is replicated.
func getex(c *Ctx) {
	o, ok := c.setOptions(2, forGetex)
	if !ok {
		return
	}
	key, at := c.Args[1], len(c.Out)
	if found, _ := c.replyString(key, 0); !found {
		return
	}
	reply := c.Out
	c.Out = c.Out[:at]
	until, ok := c.moment(o.until)
	if !ok {
		return
	}
	c.Out = reply
	defer c.Store.SetTouch(c.Store.SetTouch(false)) // the read has counted as the access
	switch {
	case o.persist:
		if c.DB.Persist(key) {
			c.Changed(1)
			c.Notify(Generic, "persist", key)
			c.Propagate(wordPersist, key)
		}
	case until != 0 && !o.until.relative && c.past(until):
		c.expireAway(key)
	case until != 0:
		c.expire(key, until, at)
	}
}
