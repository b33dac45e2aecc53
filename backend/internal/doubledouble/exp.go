package doubledouble

import "math"

// The sum of these three doubles is ln 2, with 159 bits of precision.
const ln2, ln2Low, ln2Least = math.Ln2, 2.3190468138462996e-17, 5.707708438416212e-34

// timesLn2 returns k · ln 2.
func timesLn2(k float64) Number {
	n := Product(k, ln2).Add(Product(k, ln2Low))
	return n.Add(Number{Hi: float64(k * ln2Least)})
}

// Exp returns e to the power of x. The caller must ensure that the result neither overflows nor is
// subnormal.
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
	return math.Ldexp(less1.Add(one).Hi, int(k))
}

// Log returns the natural logarithm of x, which is above 0 and finite.
func Log(x float64) Number {
	fraction, exponent := math.Frexp(x)
	if fraction < math.Sqrt2/2 {
		fraction, exponent = float64(2*fraction), exponent-1
	}
	t := Number{Hi: fraction - 1}.Div(Sum(fraction, 1))
	square := t.Mul(t)
	sum := Number{} // accumulates the Taylor series of atanh(t); |t| is at most 0.172
	for n := 41; n >= 1; n -= 2 {
		sum = sum.Mul(square).Add(Number{Hi: 1}.Over(float64(n)))
	}
	return sum.Mul(t).Mul(Number{Hi: 2}).Add(timesLn2(float64(exponent)))
}
