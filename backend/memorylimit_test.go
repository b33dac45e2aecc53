package backend_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"holdfast/backend"
	"holdfast/conf"
)

const mb = 1 << 20

// isolatedEnv names the only test that this process runs.
const isolatedEnv = "HOLDFAST_ISOLATED_TEST"

// ranInSubprocess runs the test in a process of its own, and returns true. In that process it returns false, and the
// test continues.
//
// A test that limits a node's memory needs this, because a node measures the whole process. The stopped nodes of
// earlier tests keep tens of megabytes for some seconds, which would then become room that the test did not give.
func ranInSubprocess(t *testing.T) bool {
	t.Helper()
	if os.Getenv(isolatedEnv) == t.Name() {
		return false
	}
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	cmd := exec.Command(os.Args[0], "-test.v", "-test.run="+pattern, fmt.Sprint("-test.short=", testing.Short()))
	if deadline, ok := t.Deadline(); ok { // a subprocess that hangs ends first, and prints its goroutines
		cmd.Args = append(cmd.Args, fmt.Sprint("-test.timeout=", time.Until(deadline)*9/10))
	}
	cmd.Env = append(os.Environ(), isolatedEnv+"="+t.Name())
	if out, err := cmd.CombinedOutput(); err != nil || !bytes.Contains(out, []byte("--- PASS: "+t.Name()+" ")) {
		t.Errorf("the test did not pass in its subprocess (%v):\n%s", err, out)
	}
	return true
}

// newWithin returns a node whose machine has room for large requests of so many bytes.
func newWithin(t *testing.T, room int64, dir string, flags ...string) *backend.Node {
	t.Helper()
	if os.Getenv(isolatedEnv) != t.Name() {
		t.Fatal("a test that limits memory must begin with ranInSubprocess")
	}
	settings, err := conf.New[conf.NodeConfig](append(flagsFor(t, dir), flags...)...)
	if err != nil {
		t.Fatal(err)
	}
	n, err := backend.New(settings, slog.New(slog.NewTextHandler(t.Output(), nil)))
	if err != nil {
		t.Fatal(err)
	}
	if err := n.LimitMemory(t.TempDir(), room); err != nil {
		t.Fatal(err)
	}
	return n
}

// beginWithin is like newWithin, but also starts the node.
func beginWithin(t *testing.T, room int64, dir string, flags ...string) *process {
	t.Helper()
	n := newWithin(t, room, dir, flags...)
	p := runNode(t, n, n.Config())
	p.data = p.dial(p.port)
	return p
}
