package commands

import (
	"cmp"
	"math"

	"holdfast/backend/internal/store/types"
	"holdfast/backend/resp"
)

// counterKind holds everything in which INCREX BYINT and INCREX BYFLOAT differ. N is the type of number.
type counterKind[N any] struct {
	zero     N
	defaults counterStep[N]

	parse         func(text []byte) (N, bool)
	format        func(N) []byte
	reply         func(*Ctx, N)
	finite        func(N) bool
	compare       func(a, b N) int
	add, subtract func(a, b N) (result N, fits bool)

	event       string // keyspace event of a change
	invalid     string // end of the error for text that is not a number
	errDistance string // error for an added amount that N cannot hold
}

// counterStep is an increment and the inclusive bounds of its result.
type counterStep[N any] struct{ by, lower, upper N }

var integerCounter = counterKind[int64]{
	defaults:    counterStep[int64]{by: 1, lower: math.MinInt64, upper: math.MaxInt64},
	parse:       types.ParseInt,
	format:      func(n int64) []byte { return types.AppendInt(nil, n) },
	reply:       (*Ctx).Int,
	finite:      func(int64) bool { return true },
	compare:     cmp.Compare[int64],
	add:         func(a, b int64) (int64, bool) { return a + b, (a+b > a) == (b > 0) },
	subtract:    func(a, b int64) (int64, bool) { return a - b, (a-b < a) == (b > 0) },
	event:       "incrby",
	invalid:     " is not an integer or out of range",
	errDistance: "ERR applied increment would overflow",
}

var floatCounter = counterKind[types.LongDouble]{
	defaults:    counterStep[types.LongDouble]{lower: types.MaxLongDouble().Neg(), upper: types.MaxLongDouble()},
	parse:       types.ParseLongDouble,
	format:      func(x types.LongDouble) []byte { return x.Append(nil) },
	reply:       func(c *Ctx, x types.LongDouble) { c.Out = resp.AppendDouble(c.Out, c.Proto, x.Append(nil)) },
	finite:      types.LongDouble.Finite,
	compare:     types.LongDouble.Compare,
	add:         types.LongDouble.Add,
	subtract:    func(a, b types.LongDouble) (types.LongDouble, bool) { return a.Add(b.Neg()) },
	event:       "incrbyfloat",
	invalid:     " is not a valid float",
	errDistance: "ERR applied increment would be Infinity",
}

// advance adds the step's increment to old. If the sum is out of bounds, it returns the nearest bound.
func (k *counterKind[N]) advance(old N, step counterStep[N]) (sum N, clamped bool) {
	sum, fits := k.add(old, step.by)
	switch {
	case !fits && k.compare(step.by, k.zero) < 0, fits && k.compare(sum, step.lower) < 0:
		return step.lower, true
	case !fits, k.compare(sum, step.upper) > 0:
		return step.upper, true
	}
	return sum, false
}

// read parses a number, or replies with an error that refers to the number by name.
func (k *counterKind[N]) read(c *Ctx, name string, text []byte) (n N, ok bool) {
	if n, ok = k.parse(text); !ok {
		c.Err("ERR " + name + k.invalid)
	}
	return n, ok
}

// step parses the request's increment and bounds, or replies with an error.
func (k *counterKind[N]) step(c *Ctx, o increxOptions) (step counterStep[N], ok bool) {
	step, ok = k.defaults, true
	if o.by != 0 {
		step.by, ok = k.read(c, "Increment", c.Args[o.by])
	}
	if ok && o.lower != 0 {
		step.lower, ok = k.read(c, "LBOUND", c.Args[o.lower])
	}
	if ok && o.upper != 0 {
		step.upper, ok = k.read(c, "UBOUND", c.Args[o.upper])
	}
	if ok && k.compare(step.lower, step.upper) > 0 {
		c.Err("ERR LBOUND can't be greater than UBOUND")
		return step, false
	}
	return step, ok
}

// stored returns the number at key, or replies with an error. A missing key counts as 0.
func (k *counterKind[N]) stored(c *Ctx, key []byte) (n N, ok bool) {
	text, found, err := c.DB.Old(key)
	if c.failed(err) || !found {
		return k.zero, err == nil
	}
	if n, ok = k.read(c, "value", text); ok && !k.finite(n) {
		c.Err("ERR value cannot be Infinity")
		return n, false
	}
	return n, ok
}

func (k *counterKind[N]) replyPair(c *Ctx, value, added N) {
	c.Array(2)
	k.reply(c, value)
	k.reply(c, added)
}
