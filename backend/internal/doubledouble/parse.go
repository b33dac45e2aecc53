package doubledouble

import (
	"strconv"
	"strings"
)

// safeLength is the number of digits that strconv keeps. It misplaces the point if more digits precede it.
const safeLength = 800

// ParseFloat is like strconv.ParseFloat for a float64, but is also right for a decimal number of any length.
func ParseFloat(s string) (float64, error) {
	if len(s) > safeLength {
		s = withLeadingPoint(s)
	}
	return strconv.ParseFloat(s, 64)
}

// withLeadingPoint rewrites a decimal number as 0.DIGITSeEXPONENT. It returns any other text unchanged.
func withLeadingPoint(s string) string {
	mantissa, exponent := strings.TrimLeft(s, "+-"), "0"
	sign := s[:len(s)-len(mantissa)]
	if at := strings.IndexAny(mantissa, "eE"); at >= 0 {
		mantissa, exponent = mantissa[:at], mantissa[at+1:]
	}
	whole, fraction, _ := strings.Cut(mantissa, ".")
	digits, exponentDigits := whole+fraction, strings.TrimLeft(exponent, "+-")
	if !isDigits(digits) || !isDigits(exponentDigits) || len(exponent) > len(exponentDigits)+1 {
		return s
	}
	power, _ := strconv.ParseInt(exponent, 10, 48) // a larger one is clamped, and still overflows or underflows
	digits = strings.TrimLeft(digits, "0")
	power += int64(len(digits) - len(fraction))
	return sign + "0." + digits + "e" + strconv.FormatInt(power, 10)
}

func isDigits(s string) bool { return s != "" && strings.TrimLeft(s, "0123456789") == "" }
