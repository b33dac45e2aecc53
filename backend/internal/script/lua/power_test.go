package lua

import (
	"math"
	"strconv"
	"testing"
)

// The results are near those of Go's functions, which are off by up to 2e-8 for numbers next to 1.
func TestPowersOfEveryKind(t *testing.T) {
	kinds := []float64{0, 0.1, 0.5, 1 - 0x1p-53, 1, 1 + 0x1p-52, 2, 3, 7.5, 1000, 0x1p53, 1e15, 1e200, 1e-300, math.MaxFloat64, math.Inf(1), math.NaN()}
	near := func(a, b float64) bool {
		return a == b || math.IsNaN(a) && math.IsNaN(b) || math.Abs(a-b) <= 1e-7*math.Abs(b)
	}
	for _, x := range kinds {
		for _, y := range kinds {
			for _, sign := range [][2]float64{{1, 1}, {1, -1}, {-1, 1}, {-1, -1}} {
				x, y := x*sign[0], y*sign[1]
				if got, want := Power(x, y), math.Pow(x, y); !near(got, want) {
					t.Errorf("%v ^ %v = %v, not %v", x, y, got, want)
				}
			}
		}
		for _, x := range []float64{x, -x} {
			if got, want := exponential(x), math.Exp(x); !near(got, want) {
				t.Errorf("exp(%v) = %v, not %v", x, got, want)
			}
			if got, want := logarithm(x), math.Log(x); !near(got, want) {
				t.Errorf("log(%v) = %v, not %v", x, got, want)
			}
		}
	}
}

// Scripts count digits and scale amounts with these powers.
func TestPowersOfTenAndTwoAreExact(t *testing.T) {
	for n := -330; n <= 310; n++ {
		want, _ := strconv.ParseFloat("1e"+strconv.Itoa(n), 64)
		if got := Power(10, float64(n)); got != want {
			t.Errorf("10^%d = %v", n, got)
		}
		isNormal := n >= -307 && n <= 308
		if got := logarithm10(want); isNormal && got != float64(n) {
			t.Errorf("log10(%v) = %v", want, got)
		}
	}
	for n := -1080; n <= 1030; n++ {
		if got := Power(2, float64(n)); got != math.Ldexp(1, n) {
			t.Errorf("2^%d = %v", n, got)
		}
	}
}
