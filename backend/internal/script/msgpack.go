package script

import (
	"encoding/binary"
	"math"

	"holdfast/backend/internal/script/lua"
)

// maxPackDepth is the depth at which nested tables become nil, so that packing a cyclic table
// terminates (LUACMSGPACK_MAX_NESTING).
const maxPackDepth = 16

func (w *world) openMsgpack() {
	t := w.library("cmsgpack", map[string]lua.Native{
		"pack":   msgPack,
		"unpack": func(l *lua.Thread) int { return msgUnpack(l, 0, 0) },
		"unpack_one": func(l *lua.Thread) int {
			return msgUnpack(l, 1, l.OptInt(2, 0))
		},
		"unpack_limit": func(l *lua.Thread) int {
			return msgUnpack(l, l.CheckInt(2), l.OptInt(3, 0))
		},
	})
	t.SetString("_NAME", lua.Str("cmsgpack"))
	t.SetString("_VERSION", lua.Str("lua-cmsgpack 0.4.0"))
}

func msgPack(l *lua.Thread) int {
	if l.NArgs() == 0 {
		l.ArgError(0, "MessagePack pack needs input.")
	}
	var out []byte
	for i := 1; i <= l.NArgs(); i++ {
		out = appendPacked(out, l.Arg(i), 0)
		l.Take(len(out) / l.NArgs())
	}
	return l.PushText(string(out))
}

func appendPacked(out []byte, v lua.Value, depth int) []byte {
	switch v.Kind() {
	case lua.StringKind:
		text, _ := v.AsString()
		return append(appendPackedHead(out, len(text)), text...)
	case lua.Boolean:
		if v.Truth() {
			return append(out, 0xc3)
		}
		return append(out, 0xc2)
	case lua.Number:
		number, _ := v.AsNumber()
		return appendPackedNumber(out, number)
	case lua.TableKind:
		if depth < maxPackDepth {
			return appendPackedTable(out, v.AsTable(), depth)
		}
	}
	return append(out, 0xc0)
}

func appendPackedHead(out []byte, n int) []byte {
	switch {
	case n < 32:
		return append(out, 0xa0|byte(n))
	case n <= math.MaxUint8:
		return append(out, 0xd9, byte(n))
	case n <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(out, 0xda), uint16(n))
	}
	return binary.BigEndian.AppendUint32(append(out, 0xdb), uint32(n))
}

func appendPackedNumber(out []byte, v float64) []byte {
	if n := lua.ToInt64(v); float64(n) == v {
		return appendPackedInt(out, n)
	}
	if f := float32(v); float64(f) == v {
		return binary.BigEndian.AppendUint32(append(out, 0xca), math.Float32bits(f))
	}
	return binary.BigEndian.AppendUint64(append(out, 0xcb), math.Float64bits(v))
}

func appendPackedInt(out []byte, n int64) []byte {
	big := binary.BigEndian
	switch {
	case n >= -32 && n <= math.MaxInt8:
		return append(out, byte(n))
	case n >= 0 && n <= math.MaxUint8:
		return append(out, 0xcc, byte(n))
	case n >= 0 && n <= math.MaxUint16:
		return big.AppendUint16(append(out, 0xcd), uint16(n))
	case n >= 0 && n <= math.MaxUint32:
		return big.AppendUint32(append(out, 0xce), uint32(n))
	case n >= 0:
		return big.AppendUint64(append(out, 0xcf), uint64(n))
	case n >= math.MinInt8:
		return append(out, 0xd0, byte(n))
	case n >= math.MinInt16:
		return big.AppendUint16(append(out, 0xd1), uint16(n))
	case n >= math.MinInt32:
		return big.AppendUint32(append(out, 0xd2), uint32(n))
	}
	return big.AppendUint64(append(out, 0xd3), uint64(n))
}

// appendPackedTable packs a table. It becomes an array if its keys are 1 to n, and otherwise a map.
func appendPackedTable(out []byte, t *lua.Table, depth int) []byte {
	n, most, list := 0, 0.0, true
	for key := range t.All() {
		n++
		k, ok := key.AsNumber()
		list = list && ok && k > 0 && k == math.Floor(k)
		most = max(most, k)
	}
	if list && most == float64(n) {
		out = appendPackedCount(out, n, 0x90, 0xdc)
		for i := 1; i <= n; i++ {
			out = appendPacked(out, t.GetInt(i), depth+1)
		}
		return out
	}
	out = appendPackedCount(out, n, 0x80, 0xde)
	for key, v := range t.All() {
		out = appendPacked(out, key, depth+1)
		out = appendPacked(out, v, depth+1)
	}
	return out
}

// appendPackedCount appends the header of an array or map with n elements. The parameters small and
// wide are MessagePack type bytes: the first holds n in its low bits, and the second precedes a 16-bit
// n. The type byte wide+1 precedes a 32-bit n.
func appendPackedCount(out []byte, n int, small, wide byte) []byte {
	switch {
	case n < 16:
		return append(out, small|byte(n))
	case n <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(out, wide), uint16(n))
	}
	return binary.BigEndian.AppendUint32(append(out, wide+1), uint32(n))
}
