package harness

import (
	"flag"
	"testing"

	"holdfast/backend/netio/testkit"
)

// RunLong is whether -long is given. A test that runs itself again in another process must pass it on.
var RunLong = flag.Bool("long", false, "also run the tests that take long")

// Long skips the test unless -long is given or HOLDFAST_REQUIRE lists "long", as it does in CI. It is the
// first call of a test that takes more than about ten seconds, unless that test is the only one of its kind.
func Long(t *testing.T) {
	t.Helper()
	if !*RunLong && !testkit.Required("long") {
		t.Skip("long test: run it with -long, or with HOLDFAST_REQUIRE=long")
	}
}
