package commands

import (
	"bytes"

	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

// Bit 0 of a bitmap is the highest bit of its first byte.

var bitmapRows = []Row{
	{"bitcount", bitcount},
	{"bitfield", bitfield},
	{"bitfield_ro", bitfieldRO},
	{"bitop", bitop},
	{"bitpos", bitpos},
	{"getbit", getbit},
	{"setbit", setbit},
}

const errBitOffset = "ERR bit offset is not an integer or out of range"

// bitOffset parses a bit offset. If width is positive, "#n" means n*width.
func (c *Ctx) bitOffset(arg []byte, width int64) (bit int64, ok bool) {
	fields := width > 0 && len(arg) > 0 && arg[0] == '#'
	if fields {
		arg = arg[1:]
	}
	bit, ok = types.ParseInt(arg)
	if ok && fields {
		ok = bit < 1<<56 // otherwise the product overflows int64
		bit *= width
	}
	if !ok || bit < 0 || !c.Replaying && bit>>3 >= c.Options.StringMax {
		c.Err(errBitOffset)
		return 0, false
	}
	return bit, true
}

func bitAt(b []byte, bit int64) byte {
	if bit>>3 >= int64(len(b)) {
		return 0
	}
	return b[bit>>3] >> (7 - bit&7) & 1
}

func getbit(c *Ctx) {
	bit, ok := c.bitOffset(c.Args[2], 0)
	if !ok {
		return
	}
	value, _, err := c.DB.Get(c.Args[1])
	if !c.failed(err) {
		c.Int(int64(bitAt(value, bit)))
	}
}

func setbit(c *Ctx) {
	bit, ok := c.bitOffset(c.Args[2], 0)
	if !ok {
		return
	}
	on, ok := c.integerIn(3, 0, 1, "ERR bit is not an integer or out of range")
	if !ok {
		return
	}
	key := c.Args[1]
	value, _, err := c.DB.Old(key)
	if c.failed(err) {
		return
	}
	size := int(bit>>3) + 1
	old := bitAt(value, bit)
	if !c.affordsString(len(value), size) {
		return
	}
	if isHLL(value) {
		defer c.propagateHLLEdit(bytes.Clone(value))
	}
	if len(value) < size || int64(old) != on {
		if value, err = c.DB.Grow(key, size, store.Span{From: size - 1, To: size}); c.failed(err) {
			return
		}
		mask := byte(1) << (7 - bit&7)
		value[size-1] = value[size-1]&^mask | byte(on)<<(7-bit&7)
		c.Changed(1)
		c.Notify(String, "setbit", key)
	}
	c.Int(int64(old))
}
