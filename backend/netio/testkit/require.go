package testkit

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// Require skips the test if missing is not nil, which means that this machine
// lacks the feature. The test fails instead if the comma-separated list in
// HOLDFAST_REQUIRE names the feature, or if it has "all" and the list in
// HOLDFAST_EXCUSE does not name the feature. Put an optional part of a test in
// a subtest, so that the skip is reported.
func Require(t testing.TB, feature string, missing error) {
	t.Helper()
	switch {
	case missing == nil:
	case Required(feature):
		t.Fatalf("HOLDFAST_REQUIRE lists %s, which is not available: %v", feature, missing)
	case Required("all") && !lists("HOLDFAST_EXCUSE", feature):
		t.Fatalf("%s is not available: %v; run .ci/run setup, or add %[1]s to HOLDFAST_EXCUSE", feature, missing)
	default:
		t.Skipf("%s is not available: %v", feature, missing)
	}
}

// features maps a program to its name in HOLDFAST_REQUIRE, where the two differ.
var features = map[string]string{
	"redis-server":    "redis",
	"redis-cli":       "redis",
	"redis-benchmark": "redis",
	"redis-check-rdb": "redis",
	"redis-check-aof": "redis",
	"lua5.1":          "lua",
	"promtool":        "prometheus",
	"versitygw":       "s3",
}

// RequireProgram returns the path of an installed program. If the program is
// missing, it skips or fails the test as Require does.
func RequireProgram(t testing.TB, name string) string {
	t.Helper()
	feature, ok := features[name]
	if !ok {
		feature = name
	}
	path, err := exec.LookPath(name)
	Require(t, feature, err)
	return path
}

// Slow is like Long, but also skips the test under -short, unless HOLDFAST_REQUIRE lists "slow". CI's race detector
// stage lists "slow", because it uses -short only to make tests smaller, not to skip them.
func Slow(t testing.TB) {
	t.Helper()
	if testing.Short() && !Required("slow") {
		t.Skip("slow test, skipped by -short")
	}
	if !Required("slow") {
		Long(t)
	}
}

// Required reports whether HOLDFAST_REQUIRE lists the feature.
func Required(feature string) bool { return lists("HOLDFAST_REQUIRE", feature) }

func lists(variable, feature string) bool {
	return slices.Contains(strings.Split(os.Getenv(variable), ","), feature)
}
