// Package compose tests the Compose files and docs/containers.md with Docker. Every network is internal and has a fixed
// subnet, so that no packet leaves the machine. Docker publishes no port from such a network.
package compose

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

var (
	enabled = flag.Bool("compose", false, "build an image and run the Compose files")
	all     = flag.Bool("compose.all", false, "strike all containers and hosts, change the password, and go back to the previous release")
)

func TestMain(m *testing.M) { harness.Main(m) }

// imageCommit is the commit that the image is told to be built from.
const imageCommit = "27fc1ed4de0f"

// engine is the Docker of this machine, with the image under test.
type engine struct {
	program        string // the path of docker
	compose        string // the command that stands for "docker compose"
	builder, image string
}

// The subtests share an image, which the first `docker compose up` builds. They run one at a time, because several
// groups starve each other on two cores.
func TestCompose(t *testing.T) {
	if !*enabled {
		t.Skip("-compose runs it: it builds an image, which takes a minute")
	}
	e := requireDocker(t)
	e.builder, e.image = newBuilder(t), fmt.Sprintf("holdfast-test-%d", os.Getpid())
	t.Cleanup(func() { exec.Command("docker", "rmi", "-f", e.image).Run() }) // not built if the test failed early
	if !t.Run("the first up builds the image", e.testFirstUp) {
		return
	}
	t.Run("page", e.testPage)
	t.Run("password", e.testPassword)
	t.Run("second file", e.testSecondFile)
	t.Run("include", e.testInclude)
	t.Run("three hosts", e.testThreeHosts)
	t.Run("upgrade", e.testUpgrade)
	t.Run("faults", e.testFaults)
	if *all {
		t.Run("changes of the password", e.testPasswordChanges)
	}
}

func requireDocker(t *testing.T) *engine {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute) // docker-compose takes seconds to start
	defer cancel()
	e := &engine{program: testkit.RequireProgram(t, "docker")}
	if out, err := exec.CommandContext(ctx, e.program, "info").CombinedOutput(); err != nil {
		testkit.Require(t, "docker", fmt.Errorf("docker info: %w: %s", err, out))
	}
	for _, e.compose = range []string{e.program + " compose", "docker-compose"} {
		if exec.CommandContext(ctx, "sh", "-c", e.compose+" version").Run() == nil {
			return e
		}
	}
	harness.Must(t, ctx.Err())
	testkit.Require(t, "docker", errors.New("neither docker compose nor docker-compose is installed"))
	return nil
}

// docker runs a command of Docker, and returns its output.
func docker(t *testing.T, args ...string) string {
	t.Helper()
	return strings.TrimSpace(harness.MustRun(t, "docker", args...))
}
