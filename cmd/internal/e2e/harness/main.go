// Package harness runs the holdfast program for the end-to-end tests in the
// neighboring packages. A Cluster is a whole group, a Service is one component,
// and a Scenario is a group under a load whose results are verified.
package harness

import (
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/testonly/sources"
)

// Root is the directory of go.mod, relative to a package of end-to-end tests.
const Root = "../../../.."

// ProgramEnv is the environment variable that holds the absolute path of a prebuilt holdfast
// executable to test. Sandboxed also uses it to pass the executable to the test process that it
// starts.
const ProgramEnv = "HOLDFAST_TEST_PROGRAM"

var (
	program      string
	buildProgram = func() {} // sets program, unless the caller has named one
)

func init() {
	flag.StringVar(&program, "program", os.Getenv(ProgramEnv), "absolute path of the holdfast executable to test; default: a new build")
}

// Main is the TestMain of an end-to-end package. It builds the program and
// runs the tests, except under -short.
func Main(m *testing.M) { MainWithParallelism(m, 6) }

// MainWithParallelism is Main with another default for -parallel.
func MainWithParallelism(m *testing.M, n int) {
	testkit.SetParallelism(n)
	if testing.Short() {
		fmt.Println("end-to-end tests are skipped by -short")
		return
	}
	if program == "" {
		dir, remove, err := tempDir()
		if err != nil {
			log.Fatal(err)
		}
		defer remove()
		buildProgram = sync.OnceFunc(func() {
			if program, err = build(dir); err != nil {
				log.Fatal(err)
			}
		})
		if testkit.RunsLong() { // otherwise most packages skip all tests, and need no program
			buildProgram()
		}
	}
	// The tests' clients allocate quickly and keep little. With a larger heap, the collector runs less often and
	// leaves more CPU time to the program.
	ballast := make([]byte, 32<<20)
	m.Run()
	runtime.KeepAlive(ballast)
}

// tempDir creates a directory that is removed even if the tests panic, time out
// or are interrupted: a shell removes it when its pipe from this process closes.
func tempDir() (dir string, remove func(), err error) {
	if dir, err = os.MkdirTemp("", "holdfast-e2e-"); err != nil {
		return "", nil, err
	}
	cleaner := exec.Command("sh", "-c", `read -r _; rm -rf "$0"`, dir)
	cleaner.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // a separate process group keeps Ctrl-C from killing the cleanup shell
	pipe, err := cleaner.StdinPipe()
	if err == nil {
		err = cleaner.Start()
	}
	if err != nil {
		os.Remove(dir)
		return "", nil, err
	}
	return dir, func() { pipe.Close(); cleaner.Wait() }, nil
}

// build puts the program in dir. Unlike go build, go run keeps the linked
// executable in the build cache, so all packages share one build; -exec copies
// the executable instead of running it.
func build(dir string) (path string, err error) {
	out, err := exec.Command("go", "run", "-exec", "cp -t '"+dir+"'", "holdfast/cmd/holdfast").CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("cannot build holdfast: %w\n%s", err, out)
	}
	return filepath.Join(dir, "holdfast"), nil
}

// Program returns the path of the program under test.
func Program() string {
	dependOnSources()
	buildProgram()
	return program
}

// dependOnSources makes go test discard cached results when the program changes. go test also tracks the
// environment variables that a test reads.
var dependOnSources = sync.OnceFunc(func() {
	os.Getenv(ProgramEnv)
	sources.DependOn(Root)
})

// Repository returns Root as an absolute path.
func Repository(t *testing.T) string {
	t.Helper()
	root, err := filepath.Abs(Root)
	if err != nil {
		t.Fatal(err)
	}
	return root
}
