package doubledouble

import (
	"math"
	"math/big"
	"math/rand/v2"
	"testing"
)

// The exponential function undoes the logarithm to the last bit, and both are right where the
// result is known.
func TestExpAndLog(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 100_000 {
		x := math.Ldexp(1+r.Float64(), r.IntN(2000)-1000)
		if got := Exp(Log(x)); got != x {
			t.Fatalf("e^ln %v = %v", x, got)
		}
	}
	for x, want := range map[float64]float64{1: math.E, 2: math.E * math.E, 0.5: 1.6487212707001282, -1: 1 / math.E, 0: 1} {
		if got := Exp(Number{Hi: x}); got != want {
			t.Errorf("e^%v = %v, not %v", x, got, want)
		}
	}
	if got := Log(10).Hi; got != math.Ln10 {
		t.Errorf("ln 10 = %v", got)
	}
}

// Sums, products and quotients have twice the precision of a double.
func TestArithmetic(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	random := func() Number { return Sum(r.Float64()+1, r.Float64()*0x1p-53) }
	exact := func(x Number) *big.Float {
		f := new(big.Float).SetPrec(300).SetFloat64(x.Hi)
		return f.Add(f, new(big.Float).SetFloat64(x.Lo))
	}
	for range 10_000 {
		x, y, d := random(), random(), float64(1+r.IntN(1000))
		for name, c := range map[string]struct {
			got  Number
			want *big.Float
		}{
			"+":           {x.Add(y), new(big.Float).Add(exact(x), exact(y))},
			"*":           {x.Mul(y), new(big.Float).Mul(exact(x), exact(y))},
			"/":           {x.Div(y), new(big.Float).Quo(exact(x), exact(y))},
			"/ of double": {x.Over(d), new(big.Float).Quo(exact(x), big.NewFloat(d))},
		} {
			off := new(big.Float).Sub(exact(c.got), c.want)
			off.Quo(off, c.want)
			if e, _ := off.Float64(); math.Abs(e) > 0x1p-100 {
				t.Fatalf("%v %s %v or %v is off by %g", x, name, y, d, e)
			}
		}
	}
}
