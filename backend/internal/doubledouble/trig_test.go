package doubledouble

import (
	"math"
	"math/big"
	"math/rand/v2"
	"testing"
)

// precise returns the sine of x by its series in 300 bits.
func precise(x float64) float64 {
	const bits = 300
	v := new(big.Float).SetPrec(bits).SetFloat64(x)
	square := new(big.Float).SetPrec(bits).Mul(v, v)
	sum, term := new(big.Float).SetPrec(bits).Set(v), new(big.Float).SetPrec(bits).Set(v)
	for n := int64(3); n < 90; n += 2 {
		term.Mul(term, square)
		term.Quo(term, new(big.Float).SetInt64(-n*(n-1)))
		sum.Add(sum, term)
	}
	f, _ := sum.Float64()
	return f
}

func TestTrigonometryIsRoundedCorrectly(t *testing.T) {
	for _, x := range []float64{math.Pi, -math.Pi, math.Pi / 2, 1e-9, 3e-200, math.Nextafter(math.Pi, 0), math.Pi / 4, 2.5} {
		if got := Sin(x); got != precise(x) {
			t.Errorf("sin(%v) is %v, want %v", x, got, precise(x))
		}
	}
	random := rand.New(rand.NewPCG(5, 6))
	times := 5000
	if testing.Short() {
		times /= 10
	}
	for range times {
		x := (random.Float64()*2 - 1) * math.Pi
		if got := Sin(x); got != precise(x) {
			t.Fatalf("sin(%v) is %v, want %v", x, got, precise(x))
		}
		// cos(2a) is 1 - 2 sin(a)^2, which is precise enough to tell a wrong quarter.
		half := precise(x / 2)
		if got, want := Cos(x), 1-2*half*half; math.Abs(got-want) > 1e-15 {
			t.Fatalf("cos(%v) is %v, want %v", x, got, want)
		}
		y := random.Float64()*2 - 1
		a := Asin(y)
		below, above := precise(math.Nextafter(a, -2)), precise(math.Nextafter(a, 2))
		if math.Abs(precise(a)-y) > math.Abs(below-y) || math.Abs(precise(a)-y) > math.Abs(above-y) {
			t.Fatalf("asin(%v) is not %v", y, a)
		}
	}
	if Asin(1) != math.Pi/2 || Asin(0) != 0 || !math.IsNaN(Asin(1.5)) {
		t.Error("asin of 1, 0 or 1.5")
	}
}
