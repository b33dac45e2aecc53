// Package standby tests holdfast follow and holdfast promote with real processes: between two groups, and between a
// group and Redis or Valkey.
//
// Two groups run in network namespaces of their own, which needs root.
package standby

import (
	"flag"
	"testing"

	"holdfast/cmd/internal/e2e/harness"
)

var full = flag.Bool("standby.full", false, "run the tests at their full size: three machines at every site, more switches, failovers and keys, and longer cuts")

func TestMain(m *testing.M) { harness.Main(m) }

// sized returns the value for the size at which the tests run.
func sized[T any](short, long T) T {
	if *full {
		return long
	}
	return short
}
