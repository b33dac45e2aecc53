package geo

import (
	"math"

	"holdfast/backend/internal/doubledouble"
)

// Sine, cosine and arcsine are computed with twice the precision of a float64 and then rounded. The
// result is correctly rounded for all but one input in billions. Redis may differ in the 16th digit,
// because its C library rounds incorrectly for about one input in 500.

// inverse[n] is 1/n!, for the Taylor series of sine and cosine. Further terms are negligible for angles
// up to pi/4.
var inverse = func() (f [28]doubledouble.Number) {
	f[0] = doubledouble.Number{Hi: 1}
	for n := 1; n < len(f); n++ {
		f[n] = f[n-1].Over(float64(n))
	}
	return f
}()

// series evaluates the Taylor series of cos(x) if first is 0, or of sin(x) if first is 1.
func series(x doubledouble.Number, first int) doubledouble.Number {
	square := x.Mul(x).Neg()
	last := len(inverse) - 2 + first
	sum := inverse[last]
	for n := last - 2; n >= first; n -= 2 {
		sum = sum.Mul(square).Add(inverse[n])
	}
	if first == 1 {
		sum = sum.Mul(x)
	}
	return sum
}

// reduced subtracts multiples of pi/2 from an angle within ±pi, leaving a remainder within ±pi/4. It
// represents pi/2 as three doubles, so that even a tiny remainder is precise.
func reduced(x float64) (rest doubledouble.Number, quarters int) {
	const p1, p2, p3 = math.Pi / 2, 6.123233995736766e-17, -1.4973849048591833e-33
	k := math.Round(x / p1)
	rest = doubledouble.Sum(x-float64(k*p1), float64(-k*p2))
	rest.Lo -= float64(k * p3)
	return doubledouble.QuickSum(rest.Hi, rest.Lo), int(k)
}

// sinOf returns sin(x + quarters*pi/2), for |x| <= pi.
func sinOf(x float64, quarters int) doubledouble.Number {
	rest, k := reduced(x)
	switch (k + quarters) & 3 {
	case 0:
		return series(rest, 1)
	case 1:
		return series(rest, 0)
	case 2:
		return series(rest, 1).Neg()
	}
	return series(rest, 0).Neg()
}

// sin returns the sine of an angle from -pi to pi.
func sin(x float64) float64 { return sinOf(x, 0).Hi }

// cos returns the cosine of an angle from -pi to pi.
func cos(x float64) float64 { return sinOf(x, 1).Hi }

// asin improves Go's arcsine by one step of Newton's method.
func asin(x float64) float64 {
	y := math.Asin(x)
	slope := math.Cos(y)
	if math.IsNaN(y) || slope == 0 {
		return y
	}
	off := doubledouble.Number{Hi: x}.Add(sinOf(y, 0).Neg())
	return y + off.Hi/slope
}
