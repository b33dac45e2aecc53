package commands

import (
	"encoding/binary"
	"math/bits"
)

// bitRange is the range of bits [first, end) that BITCOUNT and BITPOS examine.
type bitRange struct {
	first, end int64
	ended      bool // the request has an explicit end
}

// bitRange parses [start [end [BYTE|BIT]]] starting at argument i. It returns a function that computes
// the range for a string of size bytes. The order of checks matches Redis: BITPOS (unitFirst)
// validates BYTE|BIT before the end argument, and BITCOUNT after it.
func (c *Ctx) bitRange(i int, unitFirst bool) (r func(size int) bitRange, ok bool) {
	first, last := int64(0), int64(-1)
	given := len(c.Args) - i
	if given > 3 {
		c.Err(errSyntax)
		return nil, false
	}
	if given > 0 {
		if first, ok = c.integer(i); !ok {
			return nil, false
		}
	}
	if given == 3 && unitFirst && !c.bitUnit(i+2) {
		return nil, false
	}
	if given > 1 {
		if last, ok = c.integer(i + 1); !ok {
			return nil, false
		}
	}
	nothing := first < 0 && last < 0 && first > last
	if given == 3 && !unitFirst && !c.bitUnit(i+2) {
		return nil, false
	}
	inBits := given == 3 && is(c.Args[i+2], "bit")
	ended := given > 1
	return func(size int) bitRange {
		unit := int64(8)
		if inBits {
			unit, size = 1, size*8
		}
		start, end := 0, 0
		if unitFirst || !nothing {
			start, end = span(max(first, -int64(size)), max(last, -int64(size)), size)
		}
		return bitRange{first: int64(start) * unit, end: int64(end) * unit, ended: ended}
	}, true
}

func (c *Ctx) bitUnit(i int) bool {
	if is(c.Args[i], "bit") || is(c.Args[i], "byte") {
		return true
	}
	c.Err(errSyntax)
	return false
}

func bitcount(c *Ctx) {
	r, ok := c.bitRange(2, false)
	if !ok {
		return
	}
	value, _, err := c.DB.Get(c.Args[1])
	if c.failed(err) {
		return
	}
	of := r(len(value))
	c.Int(countOnes(value, of.first, of.end))
}

// countOnes counts the ones in [first, end).
func countOnes(b []byte, first, end int64) int64 {
	if first >= end {
		return 0
	}
	n := ones(b[first>>3 : (end+7)>>3])
	n -= bits.OnesCount8(b[first>>3] &^ (0xff >> (first & 7)))
	if end&7 != 0 {
		n -= bits.OnesCount8(b[end>>3] & (0xff >> (end & 7)))
	}
	return int64(n)
}

func ones(b []byte) (n int) {
	for len(b) >= 8 {
		n += bits.OnesCount64(binary.LittleEndian.Uint64(b))
		b = b[8:]
	}
	for _, v := range b {
		n += bits.OnesCount8(v)
	}
	return n
}

// bitpos replies with the position of the first bit with the wanted value. The string counts as padded
// with zero bits, unless the request has an explicit end argument.
func bitpos(c *Ctx) {
	want, ok := c.integer(2)
	if !ok {
		return
	}
	if want != 0 && want != 1 {
		c.Err("ERR The bit argument must be 1 or 0.")
		return
	}
	r, ok := c.bitRange(3, true)
	if !ok {
		return
	}
	value, found, err := c.DB.Get(c.Args[1])
	if c.failed(err) {
		return
	}
	if !found {
		c.Int(-want)
		return
	}
	of := r(len(value))
	at := findBit(value, of.first, of.end, byte(want))
	if at == of.end {
		if want == 1 || of.ended || of.first == of.end {
			at = -1
		}
	}
	c.Int(at)
}

// findBit returns the position of the first bit with value want, in [first, end). It returns end if
// there is none.
func findBit(b []byte, first, end int64, want byte) int64 {
	skip := byte(0) // the byte value in which no bit equals want
	if want == 0 {
		skip = 0xff
	}
	for at := first; at < end; {
		if at&7 == 0 && at+8 <= end && b[at>>3] == skip {
			at += 8
			continue
		}
		if bitAt(b, at) == want {
			return at
		}
		at++
	}
	return end
}
