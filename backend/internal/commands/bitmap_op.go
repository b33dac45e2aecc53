package commands

import (
	"bytes"
	"slices"
	"strings"

	"holdfast/backend/internal/store"
)

func andBits(a, b byte) byte    { return a & b }
func orBits(a, b byte) byte     { return a | b }
func xorBits(a, b byte) byte    { return a ^ b }
func andNotBits(a, b byte) byte { return a &^ b }

// bitop implements BITOP. The operators that Redis 8.2 added are replicated in older commands.
func bitop(c *Ctx) {
	switch op := c.Args[1]; {
	case is(op, "and"):
		c.bitopFold(andBits)
	case is(op, "or"):
		c.bitopFold(orBits)
	case is(op, "xor"):
		c.bitopFold(xorBits)
	case is(op, "not"):
		c.bitopNot()
	case is(op, "andor"):
		c.bitopWithUnion(andStep)
	case is(op, "diff"): // first &^ union equals (union & first) ^ first
		c.bitopWithUnion(andStep, xorStep)
	case is(op, "diff1"): // union &^ first equals (union | first) ^ first
		c.bitopWithUnion(orStep, xorStep)
	case is(op, "one"):
		c.bitopOne()
	default:
		c.Err(errSyntax)
	}
}

func (c *Ctx) bitopFold(combine func(a, b byte) byte) {
	if result, ok := c.foldBits(c.Args[3:], combine); ok {
		c.storeFolded(result)
	}
}

func (c *Ctx) bitopNot() {
	if len(c.Args) != 4 {
		c.Err("ERR BITOP NOT must be called with a single source key.")
		return
	}
	if value, ok := c.bitOperand(c.Args[3], 0, foldCopies); ok {
		c.storeFolded(combined(nil, value, func(_, b byte) byte { return ^b }))
	}
}

// storeFolded stores the result of an operator that every replica knows.
func (c *Ctx) storeFolded(result []byte) {
	if c.anyHLL(c.Args[3:]) {
		c.storeAndPropagateBits(result)
	} else {
		c.storeBits(result)
	}
}

// bitStep is a BITOP operator that every replica knows.
type bitStep struct {
	name    []byte
	combine func(a, b byte) byte
}

var (
	wordBitop = []byte("BITOP")

	andStep = bitStep{[]byte("AND"), andBits}
	orStep  = bitStep{[]byte("OR"), orBits}
	xorStep = bitStep{[]byte("XOR"), xorBits}
)

// bitopWithUnion starts with the union of all sources but the first, and combines it with the first
// source once for each step. Replicas repeat the steps in the destination key, so that a large result
// need not be sent to them. That is not possible if the destination is the first source itself.
func (c *Ctx) bitopWithUnion(steps ...bitStep) {
	dest, first, others := c.Args[2], c.Args[3], c.Args[4:]
	if len(others) == 0 {
		c.Err("ERR BITOP " + strings.ToUpper(string(c.Args[1])) + " must be called with at least two source keys.")
		return
	}
	result, ok := c.foldBits(others, orBits)
	if !ok {
		return
	}
	value, ok := c.bitOperand(first, len(result), foldCopies)
	if !ok {
		return
	}
	for _, step := range steps {
		result = combined(result, value, step.combine)
	}
	if bytes.Equal(dest, first) || c.anyHLL(c.Args[3:]) {
		c.storeAndPropagateBits(result)
	} else if c.storeBits(result) {
		c.Propagate(slices.Concat([][]byte{wordBitop, orStep.name, dest}, others)...)
		for _, step := range steps {
			c.Propagate(wordBitop, step.name, dest, dest, first)
		}
	}
}

// bitopOne keeps the bits that are set in exactly one source.
func (c *Ctx) bitopOne() {
	var seen, repeated []byte
	for _, key := range c.Args[3:] {
		value, ok := c.bitOperand(key, len(seen), foldCopies+1)
		if !ok {
			return
		}
		seen, repeated = zeroPadded(seen, len(value)), zeroPadded(repeated, len(value))
		for i, b := range value {
			repeated[i] |= seen[i] & b
			seen[i] |= b
		}
	}
	c.storeAndPropagateBits(combined(seen, repeated, andNotBits))
}

// foldCopies is how many copies of its result BITOP may hold: the old buffer, the grown one and the
// stored string.
const foldCopies = 3

// bitOperand returns the string at key, or replies with an error. A string that is longer than the
// result so far must fit into memory the given number of times.
func (c *Ctx) bitOperand(key []byte, resultLen int, copies int64) (value []byte, ok bool) {
	value, _, err := c.DB.Get(key)
	return value, !c.failed(err) && (len(value) <= resultLen || c.Affords(copies*int64(len(value))))
}

// foldBits combines the strings at keys, or replies with an error. It builds the result in a separate
// buffer, one operand at a time, because looking up a key may modify the store.
func (c *Ctx) foldBits(keys [][]byte, combine func(a, b byte) byte) (result []byte, ok bool) {
	for i, key := range keys {
		switch value, ok := c.bitOperand(key, len(result), foldCopies); {
		case !ok:
			return nil, false
		case i == 0:
			result = slices.Clone(value)
		default:
			result = combined(result, value, combine)
		}
	}
	return result, true
}

// combined combines two strings byte by byte. The shorter one counts as padded with zeroes.
func combined(result, operand []byte, combine func(a, b byte) byte) []byte {
	result = zeroPadded(result, len(operand))
	for i, b := range operand {
		result[i] = combine(result[i], b)
	}
	for i := len(operand); i < len(result); i++ {
		result[i] = combine(result[i], 0)
	}
	return result
}

func zeroPadded(b []byte, size int) []byte { return append(b, make([]byte, max(size-len(b), 0))...) }

// storeBits stores the result of BITOP and replies. An empty result deletes the destination key.
func (c *Ctx) storeBits(result []byte) (changed bool) {
	if key := c.Args[2]; len(result) == 0 {
		c.nothingStored(key)
	} else if c.setString(key, result, store.NoExpire, "set", len(c.Out)) {
		c.Int(int64(len(result)))
	}
	return c.Dirty() > 0
}

// storeAndPropagateBits is like storeBits, but replicates the result instead of the request.
func (c *Ctx) storeAndPropagateBits(result []byte) {
	const copies = 3 // in the store, in Effects and in the replication stream
	if !c.Affords(copies*int64(len(result))) || !c.storeBits(result) {
		return
	}
	if len(result) == 0 {
		c.propagateResult(wordDel, c.Args[2])
	} else {
		c.propagateResult(wordSet, c.Args[2], result)
	}
}
