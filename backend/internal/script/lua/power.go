package lua

import (
	"math"

	"holdfast/backend/internal/doubledouble"
)

// Powers and logarithms must match the C library. Go's versions can differ in the last bits, which scripts can
// observe by comparing or dividing, so these are computed in double-double precision.

// Power returns x to the power of y.
func Power(x, y float64) float64 {
	n := math.Abs(y)
	if math.IsNaN(x) && math.Mod(n, 2) == 1 {
		return math.Abs(x) // C's pow returns a positive NaN for an odd power of a NaN
	}
	estimate := asUndefined(math.Pow(x, y), x, y)
	if x == 0 || !finite(x) || !finite(y) {
		return estimate
	}
	isWhole := n == math.Trunc(n)
	fraction, _ := math.Frexp(math.Abs(x))
	isModerate := math.Abs(estimate) >= 1e-290 && math.Abs(estimate) <= 1e300
	switch {
	case math.IsNaN(estimate), isWhole && fraction == 0.5: // Go's powers of two are exact
		return estimate
	case isWhole && n <= 1<<20 && isModerate:
		return wholePower(x, y)
	}
	log := doubledouble.Log(math.Abs(x))
	if math.Abs(float64(log.Hi*y)) > doubledouble.MaxExponent {
		return estimate
	}
	return math.Copysign(doubledouble.Exp(log.Mul(doubledouble.Number{Hi: y})), estimate)
}

// wholePower returns x to the power of an integer, by squaring. The result must be far from overflow and underflow.
func wholePower(x, y float64) float64 {
	product := doubledouble.Number{Hi: 1}
	for factor, k := (doubledouble.Number{Hi: x}), int(math.Abs(y)); k > 0; k >>= 1 {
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
	if !(math.Abs(x) <= doubledouble.MaxExponent) {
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

// logarithm10 returns the logarithm to base 10. It rounds in the same steps as glibc, which makes it exact for the
// powers of ten.
func logarithm10(x float64) float64 {
	const (
		high = 0x1.34413509f6p-2 // the leading bits of log10(2), so that its product with an exponent is exact
		low  = math.Ln2/math.Ln10 - high
	)
	if !(x > 0) || !finite(x) {
		return math.Log10(x)
	}
	fraction, exponent := math.Frexp(x)
	if x >= 1 {
		fraction, exponent = float64(2*fraction), exponent-1
	}
	k := float64(exponent)
	return float64(k*low) + float64(math.Log10E*logarithm(fraction)) + float64(k*high)
}

// hyperbolic extends math.Sinh or math.Cosh to the largest arguments, for which it overflows too early.
func hyperbolic(f func(float64) float64) func(float64) float64 {
	return func(x float64) float64 {
		if !(math.Abs(x) > 709) {
			return f(x)
		}
		root := exponential(math.Abs(x) / 2)
		return math.Copysign(float64(root/2*root), f(x))
	}
}
