package main

import (
	"math"
	"math/rand/v2"
	"time"
)

func oneOf[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

func oneIn(r *rand.Rand, n int) bool { return r.IntN(n) == 0 }

// between draws a time in which each order of magnitude is equally likely, because races need short gaps and timeouts
// long ones.
func between(r *rand.Rand, least, most time.Duration) time.Duration {
	d := float64(least) * math.Pow(float64(most)/float64(least), r.Float64())
	return time.Duration(d).Round(100 * time.Microsecond)
}

// fork returns a generator whose use does not change what r draws later.
func fork(r *rand.Rand) *rand.Rand { return rand.New(rand.NewPCG(r.Uint64(), r.Uint64())) }
