package sim

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/cmd/internal/sim/overlay"
	"holdfast/cmd/internal/testonly/sources"
)

var keep = flag.String("keep", "", "store the program at this absolute `path`, for a debugger or to save the next link")

// runLimit ends a program that loops without letting simulated time pass. A day takes about a second.
// Beside the other tests, though, a long one can wait three minutes for a core.
const runLimit = 10 * time.Minute

// program is an executable that was built with the overlay.
type program struct {
	path       string
	replayable bool
}

// build compiles a main package below this one, with edits to this module.
func build(t *testing.T, pkg string, edits ...overlay.Edit) program {
	t.Helper()
	sources.DependOn(moduleRoot(t))
	dir, goroot := t.TempDir(), goCommand(t, "env", "GOROOT")
	o, err := overlay.New(goroot, moduleRoot(t))
	if err != nil {
		t.Fatalf("the overlay does not fit %s; adapt overlay/std.go, or set GOTOOLCHAIN to a release of %s: %v", runtime.Version(), overlay.GoVersion, err)
	}
	p := program{path: filepath.Join(dir, "program")}
	if *keep != "" && (len(edits) == 0 || pkg == "table") {
		p.path = *keep
	}
	err = o.MakeReplayable(goroot)
	if p.replayable = strings.HasPrefix(runtime.Version(), overlay.GoVersion); p.replayable {
		must(t, err)
	} else {
		fmt.Printf("Seeds may not replay exactly: that needs %s, and this is %s.\n", overlay.GoVersion, runtime.Version())
	}
	must(t, o.Apply(moduleRoot(t), edits))
	file, err := o.Write(dir)
	must(t, err)
	args := []string{"build", "-C", moduleRoot(t)}
	if *coverage != "" {
		must(t, os.MkdirAll(*coverage, 0o700))
		args = []string{"build", "-C", copyModule(t, o), "-coverpkg", strings.Join(coveredPackages, ",")}
	}
	goCommand(t, append(args, "-overlay", file, "-buildvcs=false", "-o", p.path, "./cmd/internal/sim/"+pkg)...)
	return p
}

func moduleRoot(t *testing.T) string {
	root, err := filepath.Abs("../../..")
	must(t, err)
	return root
}

func goCommand(t *testing.T, args ...string) string {
	t.Helper()
	cmd, problems := exec.CommandContext(t.Context(), "go", args...), new(bytes.Buffer)
	cmd.Env, cmd.Stderr = append(os.Environ(), "CGO_ENABLED=0", "GOGC=400"), problems // the calls of C would bypass the simulated kernel
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go %s: %v\n%s", args[0], err, problems)
	}
	return strings.TrimSpace(string(out))
}

// execute runs the program in an empty directory, and without the caller's environment, which could change its course.
func (p program) execute(args ...string) (output string, cpu time.Duration, err error) {
	dir, err := os.MkdirTemp("", "holdfast-sim")
	if err != nil {
		return "", 0, err
	}
	defer os.RemoveAll(dir)
	ctx, cancel := context.WithTimeout(context.Background(), runLimit)
	defer cancel()
	cmd := exec.CommandContext(ctx, p.path, args...)
	cmd.Args[0], cmd.Dir, cmd.Env = "holdfast", dir, []string{"GOMAXPROCS=1", "GOCOVERDIR=" + *coverage}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(syscall.SIGQUIT) }, 10*time.Second // it prints the stacks
	out, err := cmd.CombinedOutput()
	if state := cmd.ProcessState; state != nil {
		cpu = state.UserTime() + state.SystemTime()
	}
	return string(out), cpu, err
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
