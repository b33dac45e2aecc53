package commands

import (
	"bytes"
	"math"

	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

// field is the part of a string in which an operation of BITFIELD reads or writes an integer.
type field struct {
	at     int64 // offset of the most significant bit
	width  int64 // size of the integer in bits
	signed bool
}

type overflow uint8

const (
	wrap overflow = iota
	saturate
	fail
)

type bitOp struct {
	field
	kind     byte // 'g'et, 's'et, 'i'ncrby
	operand  int64
	overflow overflow
}

const errFieldType = "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is."

func bitfield(c *Ctx) {
	ops, ok := c.bitOps()
	if !ok {
		return
	}
	if size := bytesWritten(ops); size > 0 {
		c.changeFields(ops, size)
		return
	}
	c.readFields(ops)
}

func bitfieldRO(c *Ctx) {
	ops, ok := c.bitOps()
	if !ok {
		return
	}
	if bytesWritten(ops) > 0 {
		c.Err("ERR BITFIELD_RO only supports the GET subcommand")
		return
	}
	c.readFields(ops)
}

// bytesWritten returns the length in bytes that the string needs for the SET and INCRBY operations in
// ops, or 0 if there are only GETs.
func bytesWritten(ops []bitOp) (size int64) {
	for i := range ops {
		if ops[i].kind != 'g' {
			size = max(size, (ops[i].at+ops[i].width-1)>>3+1)
		}
	}
	return size
}

// spansWritten appends the parts of the string that the operations may change.
func spansWritten(spans []store.Span, ops []bitOp) []store.Span {
	for _, op := range ops {
		if op.kind != 'g' {
			spans = append(spans, store.Span{From: int(op.at >> 3), To: int((op.at+op.width-1)>>3 + 1)})
		}
	}
	return spans
}

// bitOps parses the GET, SET and INCRBY operations of a BITFIELD request.
func (c *Ctx) bitOps() (ops []bitOp, ok bool) {
	overflow := wrap
	for i := 2; i < len(c.Args); {
		more := len(c.Args) - i - 1
		op := bitOp{overflow: overflow}
		switch word := c.Args[i]; {
		case is(word, "get") && more >= 2:
			op.kind = 'g'
		case is(word, "set") && more >= 3:
			op.kind = 's'
		case is(word, "incrby") && more >= 3:
			op.kind = 'i'
		case is(word, "overflow") && more >= 1:
			if overflow, ok = c.overflow(i + 1); !ok {
				return nil, false
			}
			i += 2
			continue
		default:
			c.Err(errSyntax)
			return nil, false
		}
		if op.field, ok = c.bitField(i + 1); !ok {
			return nil, false
		}
		i += 3
		if op.kind != 'g' {
			if op.operand, ok = c.integer(i); !ok {
				return nil, false
			}
			i++
		}
		ops = append(ops, op)
	}
	return ops, true
}

func (c *Ctx) overflow(i int) (o overflow, ok bool) {
	switch arg := c.Args[i]; {
	case is(arg, "wrap"):
		return wrap, true
	case is(arg, "sat"):
		return saturate, true
	case is(arg, "fail"):
		return fail, true
	}
	c.Err("ERR Invalid OVERFLOW type specified")
	return wrap, false
}

// bitField parses a BITFIELD type such as "i16" from argument i, and the bit offset from argument i+1.
func (c *Ctx) bitField(i int) (f field, ok bool) {
	kind := c.Args[i]
	if len(kind) > 1 && (kind[0] == 'i' || kind[0] == 'u') {
		f.signed = kind[0] == 'i'
		f.width, ok = types.ParseInt(kind[1:])
	}
	if !ok || f.width < 1 || f.width > 64 || f.width == 64 && !f.signed {
		c.Err(errFieldType)
		return f, false
	}
	f.at, ok = c.bitOffset(c.Args[i+1], f.width)
	return f, ok
}

func (c *Ctx) readFields(ops []bitOp) {
	value, _, err := c.DB.Get(c.Args[1])
	if c.failed(err) {
		return
	}
	c.Array(len(ops))
	c.onlyReads = true
	for i := range ops {
		if c.Interrupted() {
			return
		}
		c.Int(ops[i].read(value))
	}
}

func (c *Ctx) changeFields(ops []bitOp, size int64) {
	key := c.Args[1]
	old, _, err := c.DB.Old(key)
	if c.failed(err) {
		return
	}
	if !c.affordsString(len(old), int(size)) {
		return
	}
	grown := int64(len(old)) < size
	if isHLL(old) {
		defer c.propagateHLLEdit(bytes.Clone(old))
	}
	var few [8]store.Span
	value, err := c.DB.Grow(key, int(size), spansWritten(few[:0], ops)...)
	if c.failed(err) {
		return
	}
	changes := 0
	c.Array(len(ops))
	for i := range ops {
		changed := c.runField(&ops[i], value)
		if changed || grown && ops[i].kind != 'g' {
			changes++
		}
	}
	if changes > 0 {
		c.Changed(changes)
		c.Notify(String, "setbit", key)
	}
}

// runField executes one operation and replies with its result. It reports whether the string has
// changed.
func (c *Ctx) runField(op *bitOp, value []byte) bool {
	old := op.read(value)
	if op.kind == 'g' {
		c.Int(old)
		return false
	}
	var result int64
	var ok bool
	if op.kind == 'i' {
		result, ok = op.add(old, op.operand)
	} else {
		result, ok = op.add(op.operand, 0)
	}
	if !ok {
		c.Null()
		return false
	}
	op.write(value, result)
	if op.kind == 'i' {
		c.Int(result)
	} else {
		c.Int(old)
	}
	return result != old
}

// read returns the integer in the field. Bits after the end of the string are 0.
func (f *field) read(value []byte) int64 {
	var v uint64
	for i := range f.width {
		v = v<<1 | uint64(bitAt(value, f.at+i))
	}
	if f.signed {
		return int64(v<<(64-f.width)) >> (64 - f.width)
	}
	return int64(v)
}

// write stores an integer in the field, which lies within the string.
func (f *field) write(value []byte, v int64) {
	for i := range f.width {
		bit := f.at + i
		mask := byte(1) << (7 - bit&7)
		if v>>(f.width-1-i)&1 == 1 {
			value[bit>>3] |= mask
		} else {
			value[bit>>3] &^= mask
		}
	}
}

// bounds returns the smallest and the largest integer of the field.
func (f *field) bounds() (least, greatest int64) {
	if f.signed {
		greatest = math.MaxInt64 >> (64 - f.width)
		return -greatest - 1, greatest
	}
	return 0, 1<<f.width - 1
}

// add returns a + b, fitted to the field according to the OVERFLOW mode. ok is false if the mode is
// FAIL and the sum does not fit.
func (op *bitOp) add(a, b int64) (sum int64, ok bool) {
	over, under := op.outside(a, b)
	least, greatest := op.bounds()
	sum = a + b
	switch {
	case !over && !under:
		return sum, true
	case op.overflow == fail:
		return 0, false
	case op.overflow == saturate && over:
		return greatest, true
	case op.overflow == saturate:
		return least, true
	case op.signed:
		return sum << (64 - op.width) >> (64 - op.width), true
	}
	return sum & greatest, true
}

// outside reports whether a + b lies above or below the range of the field. The subtractions may
// overflow, so that a number far below the range counts as above it. This deliberately matches Redis
// (checkSignedBitfieldOverflow), because a master and its replica must get the same result.
func (f *field) outside(a, b int64) (over, under bool) {
	least, greatest := f.bounds()
	if !f.signed {
		// For an unsigned field, BITFIELD SET treats a negative value as a very large number, which
		// overflows.
		over = uint64(a) > uint64(greatest) || b > 0 && b > greatest-a
		return over, !over && b < 0 && b < -a
	}
	narrow := f.width < 64
	over = a > greatest || (narrow || a >= 0 && b > 0) && b > greatest-a
	under = !over && (a < least || (narrow || a < 0 && b < 0) && b < least-a)
	return over, under
}
