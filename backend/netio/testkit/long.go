package testkit

import (
	"flag"
	"testing"
)

var runLong = flag.Bool("long", false, "also run the tests that take long")

// Long skips the test unless -run has selected it, -long is given, or HOLDFAST_REQUIRE lists "long", as it does in
// CI. It is the first call of a test that takes seconds and that the default run, which has 5 minutes, can do without.
func Long(t testing.TB) {
	t.Helper()
	if flag.Lookup("test.run").Value.String() == "" && !*runLong && !Required("long") {
		t.Skip("long test: run it with -long, or select it with -run")
	}
}
