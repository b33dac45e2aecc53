package testkit

import (
	"flag"
	"testing"
)

var runLong = flag.Bool("long", false, "also run the tests that take long")

// Long skips the test unless -run has selected it, -long is given, or HOLDFAST_REQUIRE lists "long", as it does in
// `.ci/run long`. It is the first call of a test that the default run, which has 3 minutes, can do without.
func Long(t testing.TB) {
	t.Helper()
	if !RunsLong() {
		t.Skip("long test: select it with -run, add -long, or use .ci/run long")
	}
}

// Histories returns how many random histories a model plays. That is all of them if -histories is given, or if the
// long tests run without -short, and otherwise a tenth. CI's stage "race" uses -short, because a model's single
// goroutine has no data races however many histories it plays.
func Histories[N int | uint64](all N) N {
	full := RunsLong() && !testing.Short()
	flag.Visit(func(f *flag.Flag) { full = full || f.Name == "histories" })
	if full {
		return all
	}
	return (all + 9) / 10
}

// RunsLong reports whether the long tests run.
func RunsLong() bool {
	return flag.Lookup("test.run").Value.String() != "" || *runLong || Required("long")
}
