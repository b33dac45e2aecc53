package operations

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// A daemonized node keeps daemonize when it rewrites its file, which it does at every role
// change.
func TestDaemon(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	port, dir := freeport.Port(t), t.TempDir()
	file, pidFile := filepath.Join(dir, "redis.conf"), filepath.Join(dir, "pid")
	text := fmt.Sprintf("# in the background\ndaemonize yes\nport %d\ncontrol-port %d\nbind 127.0.0.1\ndir %s\npidfile %s\nsave \"\"\n",
		port, freeport.Port(t), dir, pidFile)
	harness.WriteFile(t, file, text)
	if out, stderr, status := harness.Execute(t, time.Minute, "node", file); status != 0 || out+stderr != "" {
		t.Fatalf("status %d: %s%s", status, out, stderr)
	}
	addr := harness.Local(port)
	harness.AwaitDo(t, 20*time.Second, addr, "PING")
	t.Cleanup(func() {
		b, err := os.ReadFile(pidFile)
		if pid, _ := strconv.Atoi(strings.TrimSpace(string(b))); err == nil && pid > 0 {
			_ = syscall.Kill(pid, syscall.SIGKILL) // it is still there: the test failed
		}
	})
	if v, err := harness.Do(t, 5*time.Second, addr, "CONFIG", "GET", "daemonize"); err != nil || len(v.Elems) != 2 || v.Elems[1].Text != "yes" {
		t.Errorf("CONFIG GET daemonize: %v, %v", v.Elems, err)
	}
	harness.MustDo(t, addr, "CONFIG", "SET", "maxmemory-samples", "7")
	harness.MustDo(t, addr, "CONFIG", "REWRITE")
	if b, err := os.ReadFile(file); err != nil || string(b) != text+"maxmemory-samples 7\n" {
		t.Errorf("the file became %q, %v", b, err)
	}
	_, _ = harness.Do(t, 5*time.Second, addr, "SHUTDOWN", "NOSAVE")
	harness.Await(t, 20*time.Second, "the node ends", func() error {
		if _, err := os.Stat(pidFile); !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("its pidfile is there: %v", err)
		}
		return nil
	})
}

// Its configuration can be read from standard input once only.
func TestDaemonOfStandardInput(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	out, stderr, status := harness.Execute(t, time.Minute, "node", "-", "--daemonize", "yes")
	if status != 1 || !strings.Contains(stderr, "needs a configuration file") {
		t.Errorf("status %d: %s%s", status, out, stderr)
	}
}
