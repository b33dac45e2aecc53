package doubledouble

import "math"

// The sum of these three doubles is ln 2, with 159 bits of precision.
const ln2, ln2Low, ln2Least = math.Ln2, 2.3190468138462996e-17, 5.707708438416212e-34

// MaxExponent is a power of e that overflows a double. Its negative underflows to 0.
const MaxExponent = 750

// timesLn2 returns k · ln 2.
func timesLn2(k float64) Number {
	n := Product(k, ln2).Add(Product(k, ln2Low))
	return n.Add(Number{Hi: float64(k * ln2Least)})
}

// Exp returns e to the power of x, which must be within ±MaxExponent.
func Exp(x Number) float64 {
	const halvings = 8
	k := math.Round(x.Hi / ln2)
	r := x.Add(timesLn2(-k))
	r = Number{math.Ldexp(r.Hi, -halvings), math.Ldexp(r.Lo, -halvings)}
	one := Number{Hi: 1}
	less1 := r.Over(9) // e^r - 1, by its series
	for n := 8; n >= 1; n-- {
		less1 = less1.Add(one).Mul(r).Over(float64(n))
	}
	for range halvings { // e^2r - 1 = (e^r - 1)(e^r + 1)
		less1 = less1.Mul(less1.Add(Number{Hi: 2}))
	}
	return less1.Add(one).scaled(int(k))
}

// scaled returns x · 2^k for a positive x. It rounds only once, even if the result is subnormal.
func (x Number) scaled(k int) float64 {
	leastNormal := math.Ldexp(0x1p-1022, -k)
	if x.Hi < leastNormal {
		x.Hi = x.Add(Number{Hi: leastNormal}).Hi - leastNormal // the sum has the spacing of the subnormal numbers
	}
	return math.Ldexp(x.Hi, k)
}

// oddInverse[i] is 1/(2i+1), for the Taylor series of atanh.
var oddInverse = func() (f [21]Number) {
	for i := range f {
		f[i] = Number{Hi: 1}.Over(float64(2*i + 1))
	}
	return f
}()

// Log returns the natural logarithm of x, which is above 0 and finite.
func Log(x float64) Number {
	fraction, exponent := math.Frexp(x)
	if fraction < math.Sqrt2/2 {
		fraction, exponent = float64(2*fraction), exponent-1
	}
	t := Number{Hi: fraction - 1}.Div(Sum(fraction, 1))
	square := t.Mul(t)
	sum := Number{} // accumulates the Taylor series of atanh(t); |t| is at most 0.172
	for i := len(oddInverse) - 1; i >= 0; i-- {
		sum = sum.Mul(square).Add(oddInverse[i])
	}
	return sum.Mul(t).Mul(Number{Hi: 2}).Add(timesLn2(float64(exponent)))
}
