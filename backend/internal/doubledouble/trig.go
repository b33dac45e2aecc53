package doubledouble

import "math"

// The functions of this file compute with twice the precision of a float64, and then round. Their results are
// correctly rounded for all but one input in billions. Redis may differ in the 16th digit, because its C library
// rounds incorrectly for about one input in 500.

// Sin returns the sine of x. For an angle of 2^50 or more, it is only as precise as math.Sin. So are Cos and Tan.
func Sin(x float64) float64 {
	if !isReducible(x) {
		return math.Sin(x)
	}
	return reduce(x).sin().Hi
}

// Cos returns the cosine of x.
func Cos(x float64) float64 {
	if !isReducible(x) {
		return math.Cos(x)
	}
	return reduce(x).cos().Hi
}

// Tan returns the tangent of x.
func Tan(x float64) float64 {
	if !isReducible(x) {
		return math.Tan(x)
	}
	a := reduce(x)
	return a.sin().Div(a.cos()).Hi
}

// The inverse functions improve an estimate by one step of Newton's method.

// Asin returns the arcsine of x.
func Asin(x float64) float64 {
	estimate := math.Atan2(x, otherLeg(x))
	if !isReducible(estimate) {
		return estimate
	}
	off := Number{Hi: x}.Add(reduce(estimate).sin().Neg())
	return estimate + off.Hi/math.Cos(estimate)
}

// Acos returns the arccosine of x.
func Acos(x float64) float64 {
	estimate := math.Atan2(otherLeg(x), x)
	if !isReducible(estimate) {
		return estimate
	}
	off := reduce(estimate).cos().Add(Number{Hi: -x})
	return estimate + off.Hi/math.Sin(estimate)
}

// Atan2 returns the angle of the point (x, y).
func Atan2(y, x float64) float64 {
	estimate := math.Copysign(math.Atan2(y, x), y) // Go loses the sign if y/x underflows
	if !isReducible(estimate) || math.IsInf(x, 0) || math.IsInf(y, 0) {
		return estimate
	}
	if x == 0 || y == 0 {
		return estimate
	}
	_, exponent := math.Frexp(max(math.Abs(x), math.Abs(y)))
	x, y = math.Ldexp(x, -exponent), math.Ldexp(y, -exponent) // so that no product overflows
	a := reduce(estimate)
	sin, cos := a.sin(), a.cos()
	off := cos.Mul(Number{Hi: y}).Add(sin.Mul(Number{Hi: -x}))
	return estimate + off.Hi/(float64(x*cos.Hi)+float64(y*sin.Hi))
}

// otherLeg returns the root of 1 - x², in a form that stays precise next to ±1.
func otherLeg(x float64) float64 { return math.Sqrt(float64((1 - x) * (1 + x))) }

// angle is quarters · pi/2 + rest, where rest is within about ±pi/4.
type angle struct {
	quarters int64
	rest     Number
}

// isReducible reports whether reduce is precise for x. It is false for NaN, and for an angle so small that it is its
// own sine.
func isReducible(x float64) bool { return math.Abs(x) > 0x1p-100 && math.Abs(x) < 0x1p50 }

// reduce subtracts multiples of pi/2 from x. It represents pi/2 as three doubles, so that even a tiny rest is precise.
func reduce(x float64) angle {
	const p1, p2, p3 = math.Pi / 2, 6.123233995736766e-17, -1.4973849048591833e-33
	k := math.Round(x / p1)
	rest := Number{Hi: x}
	if k != 0 {
		rest = rest.Add(Product(-k, p1)).Add(Product(-k, p2)).Add(Product(-k, p3))
	}
	return angle{int64(k), rest}
}

func (a angle) sin() Number {
	switch a.quarters & 3 {
	case 0:
		return series(a.rest, 1)
	case 1:
		return series(a.rest, 0)
	case 2:
		return series(a.rest, 1).Neg()
	}
	return series(a.rest, 0).Neg()
}

func (a angle) cos() Number { return angle{a.quarters + 1, a.rest}.sin() }

// inverse[n] is 1/n!, for the Taylor series of sine and cosine. Further terms are negligible for angles
// up to pi/4.
var inverse = func() (f [28]Number) {
	f[0] = Number{Hi: 1}
	for n := 1; n < len(f); n++ {
		f[n] = f[n-1].Over(float64(n))
	}
	return f
}()

// series evaluates the Taylor series of cos(x) if first is 0, or of sin(x) if first is 1.
func series(x Number, first int) Number {
	const firstSmall = 14 // the terms from this power on are so small that a double is precise enough for them
	square := x.Mul(x).Neg()
	var sum Number
	for n := len(inverse) - 2 + first; n >= first; n -= 2 {
		if n >= firstSmall {
			sum.Hi = float64(sum.Hi*square.Hi) + inverse[n].Hi
		} else {
			sum = sum.Mul(square).Add(inverse[n])
		}
	}
	if first == 1 {
		sum = sum.Mul(x)
	}
	return sum
}
