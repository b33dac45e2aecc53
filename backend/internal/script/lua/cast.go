package lua

import "math"

// Lua and Redis convert numbers to integers with C's casts, which truncate toward zero. For NaN and for numbers out
// of range, neither C nor Go defines the result. These functions give the result of GCC on x86-64, on every processor.

// ToInt64 converts n to a C long. A number out of range becomes the smallest one.
func ToInt64(n float64) int64 {
	if n >= -(1<<63) && n < 1<<63 {
		return int64(n)
	}
	return math.MinInt64
}

// ToInt32 converts n to a C int. A number out of range becomes the smallest one.
func ToInt32(n float64) int32 {
	if n >= -(1<<31) && n < 1<<31 {
		return int32(n)
	}
	return math.MinInt32
}

// ToUint64 converts n to a C unsigned long. A negative number wraps around, and one of 2^64 or more becomes 0.
func ToUint64(n float64) uint64 {
	if n >= 1<<63 {
		return uint64(ToInt64(n-1<<63)) ^ 1<<63
	}
	return uint64(ToInt64(n))
}
