package script

import (
	"encoding/binary"
	"math"

	"holdfast/backend/internal/script/lua"
)

// unpacker reads MessagePack values.
type unpacker struct {
	l     *lua.Thread
	in    string
	depth int
}

// mostValues is the maximum number of results. Redis keeps only the input beside them on Lua's stack.
const mostValues = 7999

// msgUnpack unpacks up to limit values starting at offset, or all values if both are 0. With a limit,
// the first result is the offset at which to continue, -1 at the end.
func msgUnpack(l *lua.Thread, limit, offset int) int {
	in := l.CheckString(1)
	switch {
	case offset < 0 || limit < 0:
		l.Errorf("Invalid request to unpack with offset of %d and limit of %d.", int32(offset), len(in))
	case offset > len(in):
		l.Errorf("Start offset %d greater than input length %d.", int32(offset), len(in))
	}
	all := limit == 0 && offset == 0
	u := unpacker{l: l, in: in[offset:]}
	var values []lua.Value
	for u.in != "" && (all || len(values) < limit) {
		if len(values) == mostValues {
			l.Errorf("stack overflow (too many return values at once; use unpack_one or unpack_limit instead.)")
		}
		values = append(values, u.value())
	}
	if !all {
		if len(values) == mostValues {
			l.Errorf("stack overflow (in function mp_unpack_full)")
		}
		next := len(in) - len(u.in)
		if u.in == "" {
			next = -1
		}
		l.Push(lua.Num(float64(next)))
	}
	for _, v := range values {
		l.Push(v)
	}
	if all {
		return len(values)
	}
	return len(values) + 1
}

func (u *unpacker) text(n int) lua.Value {
	s := u.take(n)
	u.l.Take(n)
	return lua.Str(s)
}

// take returns the next n bytes.
func (u *unpacker) take(n int) string {
	if n > len(u.in) {
		u.l.Errorf("Missing bytes in input.")
	}
	s := u.in[:n]
	u.in = u.in[n:]
	return s
}

// uint reads a big-endian number of n bytes.
func (u *unpacker) uint(n int) uint64 {
	var b [8]byte
	copy(b[8-n:], u.take(n))
	return binary.BigEndian.Uint64(b[:])
}

func (u *unpacker) value() lua.Value {
	switch c := u.take(1)[0]; {
	case c < 0x80:
		return lua.Num(float64(c))
	case c < 0x90:
		return u.table(int(c&0xf), true)
	case c < 0xa0:
		return u.table(int(c&0xf), false)
	case c < 0xc0:
		return u.text(int(c & 0x1f))
	case c >= 0xe0:
		return lua.Num(float64(int8(c)))
	default:
		return u.tagged(c)
	}
}

func (u *unpacker) tagged(c byte) lua.Value {
	switch c {
	case 0xc0:
		return lua.Value{}
	case 0xc2, 0xc3:
		return lua.Bool(c == 0xc3)
	case 0xca:
		return lua.Num(float64(math.Float32frombits(uint32(u.uint(4)))))
	case 0xcb:
		return lua.Num(float64(math.Float64frombits(u.uint(8))))
	case 0xcc, 0xcd, 0xce, 0xcf:
		return lua.Num(float64(int64(u.uint(1 << (c - 0xcc)))))
	case 0xd0:
		return lua.Num(float64(int8(u.uint(1))))
	case 0xd1:
		return lua.Num(float64(int16(u.uint(2))))
	case 0xd2:
		return lua.Num(float64(int32(u.uint(4))))
	case 0xd3:
		return lua.Num(float64(int64(u.uint(8))))
	case 0xd9, 0xda, 0xdb:
		return u.text(int(u.uint(1 << (c - 0xd9))))
	case 0xdc, 0xdd:
		return u.table(int(u.uint(2<<(c-0xdc))), false)
	case 0xde, 0xdf:
		return u.table(int(u.uint(2<<(c-0xde))), true)
	}
	u.l.Errorf("Bad data format in input.")
	return lua.Value{}
}

func (u *unpacker) table(n int, pairs bool) lua.Value {
	if u.depth++; u.depth > maxJSONDepth {
		u.l.Errorf("Bad data format in input.")
	}
	defer func() { u.depth-- }()
	there := min(n, len(u.in)) // n comes from untrusted input, and each element takes at least one byte
	u.l.Take((there + 2) * 64) // account for the table's approximate size in bytes
	if pairs {
		t := new(lua.Table)
		for range n {
			key := u.value()
			if err := t.Set(key, u.value()); err != nil {
				u.l.Fail(lua.Str(err.Error()))
			}
		}
		return lua.Of(t)
	}
	t := lua.NewList(there, u.value)
	if there < n {
		u.value() // raises the error about the missing value
	}
	return lua.Of(t)
}
