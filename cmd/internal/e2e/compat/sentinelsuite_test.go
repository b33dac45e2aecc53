package compat

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// sentinelUnits lists the units of Redis 7.2's tests/sentinel, with the number of their tests and of
// those that must pass. A unit ends at its first failure. docs/reference/measurements.md#rediss-own-tests has the causes.
var sentinelUnits = []struct {
	name        string
	tests, pass int
}{
	{"00-base", 19, 14},
	{"01-conf-update", 4, 4},
	{"02-slaves-reconf", 9, 9},
	{"03-runtime-reconf", 5, 0},
	{"05-manual", 6, 6},
	{"06-ckquorum", 3, 2},
	{"07-down-conditions", 6, 3},
	{"08-hostname-conf", 3, 2},
	{"09-acl-support", 3, 3},
	{"10-replica-priority", 7, 7},
	{"11-port-0", 1, 1},
	{"12-master-reboot", 4, 4},
	{"13-info-command", 3, 3},
	{"14-debug-command", 1, 1},
	{"15-config-set-config-get", 7, 7},
}

// TestRedisSentinelSuite runs Redis's own Sentinel tests against Holdfast nodes and sentinels. The units
// run in parallel, each in its own network namespace, because the suite's ports are fixed.
func TestRedisSentinelSuite(t *testing.T) {
	testkit.Long(t)
	checkout := os.Getenv("HOLDFAST_REDIS_SUITE")
	if checkout == "" {
		testkit.Require(t, "redis-suite", errors.New("HOLDFAST_REDIS_SUITE names no checkout of Redis 7.2"))
	}
	for _, unit := range sentinelUnits {
		t.Run(unit.name, func(t *testing.T) {
			harness.Parallel(t)
			harness.Sandboxed(t, func(t *testing.T) {
				out := runSentinelUnit(t, copySentinelSuite(t, checkout), unit.name)
				passed, setUp := countPassed(out)
				t.Logf("%s: %d of %d tests passed", unit.name, passed, unit.tests)
				if passed < unit.pass || setUp < setUpSteps {
					t.Errorf("the set-up and %d tests must pass:\n%s", unit.pass, out)
				}
			})
		})
	}
}

// copySentinelSuite returns a directory with the suite's tests, in which the server programs start Holdfast.
func copySentinelSuite(t *testing.T, checkout string) string {
	dir := t.TempDir()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	harness.MustRun(t, "cp", "-r", filepath.Join(checkout, "tests"), dir)
	must(os.Mkdir(filepath.Join(dir, "src"), 0o755))
	for name, component := range map[string]string{"redis-server": "node", "redis-sentinel": "sentinel"} {
		script := fmt.Appendf(nil, "#!/bin/sh\nexec %q %s \"$@\"\n", harness.Program(), component)
		must(os.WriteFile(filepath.Join(dir, "src", name), script, 0o755))
	}
	// The suite's sentinel.conf monitors a master that does not exist. Move it to a closed local port.
	file := filepath.Join(dir, "tests/sentinel/tests/includes/sentinel.conf")
	text, err := os.ReadFile(file)
	must(err)
	must(os.WriteFile(file, []byte(strings.ReplaceAll(string(text), "10.0.0.1 30000", "127.0.0.1 29999")), 0o600))
	return dir
}

// runSentinelUnit runs one unit and returns its output.
func runSentinelUnit(t *testing.T, dir, unit string) string {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "tclsh", "tests/sentinel/run.tcl", "--single", unit)
	cmd.Dir, cmd.WaitDelay = dir, time.Second
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, err := cmd.CombinedOutput() // fails when a test does
	if cmd.Process == nil {
		t.Fatal(err)
	}
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // ends any servers that the script has left
	return colours.ReplaceAllString(string(out), "")
}

// setUpSteps is the number of steps in the set-up that all units share.
const setUpSteps = 7

var (
	testBegins = regexp.MustCompile(`(?m)^\d\d:\d\d:\d\d> `)
	testPassed = regexp.MustCompile(`(?m)(^| )OK$`)
)

// countPassed counts the tests and the steps of the set-up that passed.
func countPassed(out string) (tests, setUp int) {
	for _, report := range testBegins.Split(out, -1)[1:] {
		switch {
		case !testPassed.MatchString(report) || strings.Contains(report, "FAILED"):
		case strings.HasPrefix(report, "(init)"):
			setUp++
		default:
			tests++
		}
	}
	return tests, setUp
}
