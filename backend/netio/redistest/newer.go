package redistest

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"holdfast/backend/netio/testkit"
)

// Newer returns the paths in the environment variable HOLDFAST_NEWER: servers of Redis 7.4 or later,
// or of Valkey, separated by colons. If there are none, Newer skips the test, or fails it if
// HOLDFAST_REQUIRE lists "newer".
func Newer(t testing.TB) []string {
	t.Helper()
	paths := filepath.SplitList(os.Getenv("HOLDFAST_NEWER"))
	if len(paths) == 0 {
		testkit.Require(t, "newer", errors.New("HOLDFAST_NEWER is not set"))
	}
	return paths
}
