package lua

import (
	"math"

	"holdfast/backend/internal/doubledouble"
)

// Power, exponential and logarithm must match the C library. Go's versions can differ in the last bit,
// which scripts can observe by comparing or dividing, so these are computed in double-double precision.

// Power returns x to the power of y.
func Power(x, y float64) float64 {
	n := math.Abs(y)
	if math.IsNaN(x) && math.Mod(n, 2) == 1 {
		return math.Abs(x) // C's pow returns a positive NaN for an odd power of a NaN
	}
	p := asUndefined(math.Pow(x, y), x, y)
	switch size := math.Abs(p); {
	case !finite(x) || !finite(y) || !finite(p) || size < 1e-290 || size > 1e300:
		return p
	case n != math.Trunc(n) || n > 1<<20:
		exact := doubledouble.Exp(doubledouble.Log(math.Abs(x)).Mul(doubledouble.Number{Hi: y}))
		return math.Copysign(exact, p)
	}
	product := doubledouble.Number{Hi: 1}
	for factor, k := (doubledouble.Number{Hi: x}), int(n); k > 0; k >>= 1 {
		if k&1 != 0 {
			product = product.Mul(factor)
		}
		if k > 1 {
			factor = factor.Mul(factor)
		}
	}
	if y < 0 {
		return doubledouble.Number{Hi: 1}.Div(product).Hi
	}
	return product.Hi
}

func finite(x float64) bool { return math.Abs(x) <= math.MaxFloat64 }

func exponential(x float64) float64 {
	if !(math.Abs(x) <= 700) {
		return math.Exp(x)
	}
	return doubledouble.Exp(doubledouble.Number{Hi: x})
}

func logarithm(x float64) float64 {
	if !(x > 0) || !finite(x) {
		return math.Log(x)
	}
	return doubledouble.Log(x).Hi
}
