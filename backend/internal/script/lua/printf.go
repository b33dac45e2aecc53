package lua

import (
	"math"
	"strconv"
	"strings"
)

// Number formatting compatible with C's printf.

// pad appends prefix and text, padded to the field width. Zeros go between them; spaces go before or
// after both.
func (c conversion) pad(out []byte, prefix, text string, zeros bool) []byte {
	missing := c.width - len(prefix) - len(text)
	switch {
	case missing <= 0:
		return append(append(out, prefix...), text...)
	case c.minus:
		out = append(append(out, prefix...), text...)
		return append(out, strings.Repeat(" ", missing)...)
	case zeros && c.zero:
		out = append(append(out, prefix...), strings.Repeat("0", missing)...)
		return append(out, text...)
	}
	out = append(out, strings.Repeat(" ", missing)...)
	return append(append(out, prefix...), text...)
}

func (c conversion) sign(negative bool) string {
	switch {
	case negative:
		return "-"
	case c.plus:
		return "+"
	case c.blank:
		return " "
	}
	return ""
}

func (c conversion) integer(out []byte, n int) []byte {
	u := uint64(n)
	if n < 0 {
		u = -u
	}
	return c.pad(out, c.sign(n < 0), c.digits(strconv.FormatUint(u, 10)), c.precision < 0)
}

// digits pads a number with zeros to the precision. Zero with precision 0 gives the empty string.
func (c conversion) digits(s string) string {
	if c.precision == 0 && s == "0" {
		return ""
	}
	return strings.Repeat("0", max(c.precision-len(s), 0)) + s
}

func (c conversion) unsigned(out []byte, n uint64, verb byte) []byte {
	prefix, text := "", ""
	switch verb {
	case 'o':
		text = c.digits(strconv.FormatUint(n, 8))
		if c.sharp && !strings.HasPrefix(text, "0") {
			text = "0" + text
		}
	case 'u':
		text = c.digits(strconv.FormatUint(n, 10))
	default:
		text = c.digits(strconv.FormatUint(n, 16))
		if c.sharp && n != 0 {
			prefix = "0x"
		}
		if verb == 'X' {
			prefix, text = strings.ToUpper(prefix), strings.ToUpper(text)
		}
	}
	return c.pad(out, prefix, text, c.precision < 0)
}

// sharpG implements %#g, which keeps trailing zeros.
func sharpG(n float64, precision int) string {
	text := strconv.FormatFloat(n, 'e', precision-1, 64)
	_, after, _ := strings.Cut(text, "e")
	if exponent, _ := strconv.Atoi(after); exponent >= -4 && exponent < precision {
		return strconv.FormatFloat(n, 'f', precision-1-exponent, 64)
	}
	return text
}

func (c conversion) float(out []byte, n float64, verb byte) []byte {
	prefix := c.sign(math.Signbit(n))
	n = math.Abs(n)
	text, finite := "", !math.IsInf(n, 0) && !math.IsNaN(n)
	precision := c.precision
	if precision < 0 {
		precision = 6
	}
	switch {
	case math.IsNaN(n):
		text = "nan"
	case !finite:
		text = "inf"
	case verb == 'f':
		text = strconv.FormatFloat(n, 'f', precision, 64)
	case verb == 'e' || verb == 'E':
		text = strconv.FormatFloat(n, 'e', precision, 64)
	case c.sharp:
		text = sharpG(n, max(precision, 1))
	default:
		text = strconv.FormatFloat(n, 'g', max(precision, 1), 64)
	}
	if finite && c.sharp && !strings.Contains(text, ".") {
		mantissa, exponent, found := strings.Cut(text, "e")
		if text = mantissa + "."; found {
			text += "e" + exponent
		}
	}
	if verb < 'a' {
		text = strings.ToUpper(text)
	}
	return c.pad(out, prefix, text, finite)
}
