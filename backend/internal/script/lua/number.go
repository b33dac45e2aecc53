package lua

import (
	"math"
	"strconv"
	"strings"

	"holdfast/backend/internal/doubledouble"
)

// FormatNumber writes a number as tostring does: %.14g of C.
func FormatNumber(n float64) string {
	var room [32]byte
	return string(AppendNumber(room[:0], n, 14))
}

// AppendNumber appends n with the given number of significant digits, like C's %g.
func AppendNumber(b []byte, n float64, digits int) []byte {
	if i := int64(n); float64(i) == n && digits >= 14 && -1e14 < n && n < 1e14 && (i != 0 || !math.Signbit(n)) {
		return strconv.AppendInt(b, i, 10) // fast path for small integers
	}
	switch {
	case math.IsInf(n, 1):
		return append(b, "inf"...)
	case math.IsInf(n, -1):
		return append(b, "-inf"...)
	case n == n:
		return strconv.AppendFloat(b, n, 'g', digits, 64)
	case math.Signbit(n):
		b = append(b, '-')
	}
	return append(b, "nan"...)
}

// nan is the NAN of C. That of Go has other bits, which struct, cmsgpack and bit would show.
var nan = math.Float64frombits(0x7ff8 << 48)

const spaces = " \t\n\v\f\r"

// ParseNumber reads a whole string as a number, as C's strtod does: with spaces around it,
// hexadecimal, inf and nan too.
func ParseNumber(s string) (float64, bool) {
	s = strings.Trim(s, spaces)
	if s == "" {
		return 0, false
	}
	if c := s[len(s)-1]; c <= '9' && len(s) < 16 { // fast path for small integers
		if n, ok := shortInteger(s); ok {
			return n, true
		}
	}
	return parseFloat(s)
}

// shortInteger reads decimal digits after an optional sign.
func shortInteger(s string) (float64, bool) {
	digits, negative := s, false
	if s[0] == '-' || s[0] == '+' {
		digits, negative = s[1:], s[0] == '-'
	}
	n := int64(0)
	for i := range len(digits) {
		c := digits[i] - '0'
		if c > 9 {
			return 0, false
		}
		n = n*10 + int64(c)
	}
	if digits == "" || n == 0 && negative {
		return 0, false
	}
	if negative {
		n = -n
	}
	return float64(n), true
}

func parseFloat(s string) (float64, bool) {
	if isDecimal(s) {
		n, err := doubledouble.ParseFloat(s)
		return n, err == nil || math.IsInf(n, 0)
	}
	unsigned := strings.TrimLeft(s, "+-")
	if len(s)-len(unsigned) > 1 || unsigned == "" || strings.ContainsRune(unsigned, '_') {
		return 0, false
	}
	negative := s[0] == '-'
	lower := lowerASCII(unsigned)
	switch {
	case lower == "inf" || lower == "infinity":
		return signed(math.Inf(1), negative), true
	case strings.HasPrefix(lower, "nan"):
		return signed(nan, negative), lower == "nan" || isNaNPayload(lower[3:])
	case strings.HasPrefix(lower, "0x"):
		if !strings.ContainsRune(lower, 'p') {
			lower += "p0"
		}
	}
	n, err := doubledouble.ParseFloat(lower)
	if err != nil && err.(*strconv.NumError).Err != strconv.ErrRange {
		return 0, false
	}
	return signed(n, negative), true
}

// lowerASCII is like strings.ToLower, but turns no other letter into an ASCII one.
func lowerASCII(s string) string {
	return strings.Map(func(r rune) rune {
		if 'A' <= r && r <= 'Z' {
			return r | 0x20
		}
		return r
	}, s)
}

// isDecimal reports whether a text has nothing but digits and points.
func isDecimal(s string) bool {
	for i := range len(s) {
		if s[i] != '.' && !isDigit(int(s[i])) {
			return false
		}
	}
	return true
}

// isNaNPayload reports whether text is a suffix that C's strtod accepts after "nan": letters, digits
// and underscores in parentheses.
func isNaNPayload(text string) bool {
	if len(text) < 2 || text[0] != '(' || text[len(text)-1] != ')' {
		return false
	}
	for _, c := range []byte(text[1 : len(text)-1]) {
		if !isNameByte(c) {
			return false
		}
	}
	return true
}

func signed(n float64, negative bool) float64 {
	if negative {
		return math.Copysign(n, -1)
	}
	return n
}
