// Package doubledouble implements double-double arithmetic, for functions whose results must be correctly
// rounded.
package doubledouble

import "math"

// Number represents the value Hi + Lo with 106 bits of precision. Hi is the value rounded to a double,
// and Lo is the remainder, at most half a unit in the last place of Hi. See T. J. Dekker, "A
// floating-point technique for extending the available precision", 1971.
type Number struct{ Hi, Lo float64 }

// Sum returns a + b.
func Sum(a, b float64) Number {
	s := a + b
	t := s - a
	return Number{s, (a - (s - t)) + (b - t)}
}

// QuickSum returns a + b for |a| ≥ |b|.
func QuickSum(a, b float64) Number {
	s := a + b
	return Number{s, b - (s - a)}
}

// Product returns a · b.
func Product(a, b float64) Number {
	p := float64(a * b)
	return Number{p, math.FMA(a, b, -p)}
}

// Add returns x + y.
func (x Number) Add(y Number) Number {
	s, t := Sum(x.Hi, y.Hi), Sum(x.Lo, y.Lo)
	s = QuickSum(s.Hi, s.Lo+t.Hi)
	return QuickSum(s.Hi, s.Lo+t.Lo)
}

// Mul returns x · y.
func (x Number) Mul(y Number) Number {
	p := Product(x.Hi, y.Hi)
	return QuickSum(p.Hi, p.Lo+float64(x.Hi*y.Lo)+float64(x.Lo*y.Hi))
}

// Over returns x / d.
func (x Number) Over(d float64) Number {
	q := x.Hi / d
	p := Product(q, d)
	return QuickSum(q, (x.Hi-p.Hi-p.Lo+x.Lo)/d)
}

// Div returns x / y.
func (x Number) Div(y Number) Number {
	q := x.Hi / y.Hi
	rest := x.Add(y.Mul(Number{Hi: -q}))
	return QuickSum(q, rest.Hi/y.Hi)
}

// Neg returns -x.
func (x Number) Neg() Number { return Number{-x.Hi, -x.Lo} }
