package lua

import (
	"math"

	"holdfast/backend/internal/doubledouble"
)

// OpenMath adds the math library. random must return a number in [0, 1), and seed reseeds it.
func (w *World) OpenMath(random func() float64, seed func(int)) {
	t := NewTable(0, 32)
	for name, f := range map[string]func(float64) float64{
		"ceil": math.Ceil, "floor": math.Floor, "sqrt": math.Sqrt, "exp": exponential, "log": logarithm,
		"sin": doubledouble.Sin, "cos": doubledouble.Cos, "tan": doubledouble.Tan,
		"sinh": hyperbolic(math.Sinh), "cosh": hyperbolic(math.Cosh), "tanh": math.Tanh,
		"asin": doubledouble.Asin, "acos": doubledouble.Acos, "log10": logarithm10,
		"atan": func(x float64) float64 { return doubledouble.Atan2(x, 1) },
		"deg":  func(x float64) float64 { return x / (math.Pi / 180) },
		"rad":  func(x float64) float64 { return float64(x * (math.Pi / 180)) },
	} {
		positive := name == "asin" || name == "acos" || name == "log10"
		t.SetString(name, Of(NewNative(name, func(l *Thread) int {
			x := l.CheckNumber(1)
			y := asUndefined(f(x), x, x)
			if positive && math.IsNaN(y) && !math.IsNaN(x) { // C's asin, acos and log10 return a positive NaN for invalid input
				y = math.Abs(y)
			}
			return l.returns(Num(y))
		})))
	}
	for name, f := range map[string]func(x, y float64) float64{"atan2": atan2, "fmod": remainder, "mod": remainder, "pow": Power} {
		t.SetString(name, Of(NewNative(name, func(l *Thread) int {
			y := l.CheckNumber(2) // checked before argument 1, as in the C implementation
			l.Push(Num(f(l.CheckNumber(1), y)))
			return 1
		})))
	}
	t.Register(map[string]Native{
		"abs": func(l *Thread) int { return l.returns(Num(math.Abs(l.CheckNumber(1)))) },
		"modf": func(l *Thread) int {
			x := l.CheckNumber(1)
			whole, part := math.Modf(x)
			if math.IsInf(x, 0) {
				whole, part = x, math.Copysign(0, x)
			}
			return l.returns(Num(whole), Num(part))
		},
		"frexp": func(l *Thread) int {
			fraction, exponent := math.Frexp(l.CheckNumber(1))
			return l.returns(Num(fraction), Int(exponent))
		},
		"ldexp": func(l *Thread) int {
			e := l.CheckShort(2)
			return l.returns(Num(math.Ldexp(l.CheckNumber(1), e)))
		},
		"min": func(l *Thread) int { return extreme(l, func(a, b float64) bool { return a < b }) },
		"max": func(l *Thread) int { return extreme(l, func(a, b float64) bool { return a > b }) },
		"random": func(l *Thread) int {
			r := random()
			switch l.NArgs() {
			case 0:
				return l.returns(Num(r))
			case 1:
				u := l.CheckShort(1)
				if u < 1 {
					l.ArgError(1, "interval is empty")
				}
				return l.returns(Num(math.Floor(float64(r*float64(u))) + 1))
			case 2:
				low, up := l.CheckShort(1), l.CheckShort(2)
				if low > up {
					l.ArgError(2, "interval is empty")
				}
				count := int32(up - low + 1) // overflows as in Redis
				return l.returns(Num(math.Floor(float64(r*float64(count))) + float64(low)))
			}
			l.Errorf("wrong number of arguments")
			return 0
		},
		"randomseed": func(l *Thread) int { seed(l.CheckShort(1)); return 0 },
	})
	t.SetString("pi", Num(math.Pi))
	t.SetString("huge", Num(math.Inf(1)))
	w.Globals.SetString("math", Of(t))
}

// asUndefined returns result, which was computed from x and y, unchanged unless it is NaN. A NaN gets
// the sign that C produces on most machines: that of the first NaN operand, or negative if neither
// operand is NaN.
func asUndefined(result, x, y float64) float64 {
	switch {
	case !math.IsNaN(result):
		return result
	case math.IsNaN(x):
		return x
	case math.IsNaN(y):
		return y
	}
	return math.Copysign(nan, -1)
}

func atan2(y, x float64) float64 { return asUndefined(doubledouble.Atan2(y, x), x, y) }

func remainder(x, y float64) float64 { return asUndefined(math.Mod(x, y), x, y) }

func extreme(l *Thread, better func(a, b float64) bool) int {
	best := l.CheckNumber(1)
	for i := 2; i <= l.NArgs(); i++ {
		if n := l.CheckNumber(i); better(n, best) {
			best = n
		}
	}
	return l.returns(Num(best))
}
