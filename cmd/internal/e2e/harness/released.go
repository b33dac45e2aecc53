package harness

import (
	"errors"
	"os"
	"testing"

	"holdfast/backend/netio/testkit"
)

// PreviousVersion is the version of the release that .ci/programs.sh builds.
const PreviousVersion = "0.5.0"

// PreviousRelease returns the executable of the previous release, which HOLDFAST_RELEASED names.
func PreviousRelease(t *testing.T) string {
	t.Helper()
	program := os.Getenv("HOLDFAST_RELEASED")
	if program == "" {
		testkit.Require(t, "released", errors.New("HOLDFAST_RELEASED does not name the executable of "+PreviousVersion))
	}
	_, err := os.Stat(program)
	testkit.Require(t, "released", err)
	return program
}
