package script

import (
	"math"
	"math/bits"

	"holdfast/backend/internal/script/lua"
)

// openBit adds LuaJIT's "bit" library, which operates on 32-bit integers.
func (w *world) openBit() {
	w.library("bit", map[string]lua.Native{
		"tobit":   func(l *lua.Thread) int { return pushBits(l, bitArg(l, 1)) },
		"bnot":    func(l *lua.Thread) int { return pushBits(l, ^bitArg(l, 1)) },
		"bswap":   func(l *lua.Thread) int { return pushBits(l, bits.ReverseBytes32(bitArg(l, 1))) },
		"tohex":   bitHex,
		"band":    fold(func(a, b uint32) uint32 { return a & b }),
		"bor":     fold(func(a, b uint32) uint32 { return a | b }),
		"bxor":    fold(func(a, b uint32) uint32 { return a ^ b }),
		"lshift":  shift(func(v uint32, n int) uint32 { return v << n }),
		"rshift":  shift(func(v uint32, n int) uint32 { return v >> n }),
		"arshift": shift(func(v uint32, n int) uint32 { return uint32(int32(v) >> n) }),
		"rol":     shift(func(v uint32, n int) uint32 { return bits.RotateLeft32(v, n) }),
		"ror":     shift(func(v uint32, n int) uint32 { return bits.RotateLeft32(v, -n) }),
	})
}

// bitArg converts an argument to 32 bits as Redis does: it adds 2^52 + 2^51, and takes the low bits of the sum's
// mantissa. Within ±2^51, that is the nearest integer modulo 2^32. Beyond, it is not, but the hashes that scripts
// compute from such products depend on these very bits.
func bitArg(l *lua.Thread, n int) uint32 {
	return uint32(math.Float64bits(l.CheckNumber(n) + (1<<52 + 1<<51)))
}

// pushBits pushes v onto the Lua stack as a signed 32-bit number, as LuaJIT's bit library does.
func pushBits(l *lua.Thread, v uint32) int {
	l.Push(lua.Int(int(int32(v))))
	return 1
}

func fold(f func(a, b uint32) uint32) lua.Native {
	return func(l *lua.Thread) int {
		v := bitArg(l, 1)
		for i := l.NArgs(); i > 1; i-- { // Redis reports the last bad argument
			v = f(v, bitArg(l, i))
		}
		return pushBits(l, v)
	}
}

func shift(f func(v uint32, n int) uint32) lua.Native {
	return func(l *lua.Thread) int { return pushBits(l, f(bitArg(l, 1), int(bitArg(l, 2)&31))) }
}

// bitHex implements bit.tohex. It returns the last n digits, in capitals if n is negative.
func bitHex(l *lua.Thread) int {
	v, n := bitArg(l, 1), 8
	if l.NArgs() >= 2 {
		n = int(int32(bitArg(l, 2)))
	}
	digits := "0123456789abcdef"
	if n < 0 {
		n, digits = -n, "0123456789ABCDEF"
	}
	n = min(max(n, 0), 8)
	out := make([]byte, n)
	for i := n - 1; i >= 0; i-- {
		out[i] = digits[v&15]
		v >>= 4
	}
	l.Push(lua.Str(string(out)))
	return 1
}
