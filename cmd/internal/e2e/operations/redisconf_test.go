package operations

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/selfsigned"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// With a redis.conf the node changes to dir, as redis-server does. Relative paths refer to that
// directory, except for certificates that exist only in the original one. The node still finds
// its own file and its includes.
func TestRelativeNamesOfARedisConf(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	dir, port := t.TempDir(), freeport.Port(t)
	start, certificate := filepath.Split(selfsigned.File(t, "node"))
	text := fmt.Sprintf("include more.conf\nport %d\ncontrol-port %d\nbind 127.0.0.1\ndir %s\nsave \"\"\nlogfile redis.log\npidfile redis.pid\nunixsocket redis.sock\n"+
		"tls-port %d\ntls-cert-file %s\ntls-key-file %s\ntls-auth-clients no\n", port, freeport.Port(t), dir, freeport.Port(t), certificate, certificate)
	for name, text := range map[string]string{"redis.conf": text, "more.conf": "hz 20\n"} {
		harness.WriteFile(t, filepath.Join(start, name), text)
	}
	cmd := exec.Command(harness.Program(), "node", "redis.conf")
	cmd.Dir = start
	harness.Spawn(t, cmd)
	harness.AwaitDo(t, 20*time.Second, harness.Local(port), "PING")
	for _, name := range []string{"redis.log", "redis.pid", "redis.sock"} {
		harness.Await(t, 10*time.Second, name+" exists", func() error { _, err := os.Stat(filepath.Join(dir, name)); return err })
	}
	harness.MustDo(t, harness.Local(port), "CONFIG", "SET", "maxmemory-samples", "7")
	harness.MustDo(t, harness.Local(port), "CONFIG", "REWRITE")
	if b, err := os.ReadFile(filepath.Join(start, "redis.conf")); err != nil || !strings.HasPrefix(string(b), "include more.conf\n") || !strings.Contains(string(b), "maxmemory-samples 7\n") {
		t.Errorf("the file became %q, %v", b, err)
	}
}

// Many scripts and units start a sentinel by passing this flag to redis-server.
func TestNodeStartsAsASentinel(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	if _, stderr, status := harness.Execute(t, time.Minute, "node", "--sentinel"); status == 0 || !strings.Contains(stderr, "a sentinel needs raft.members") {
		t.Errorf("status %d: %s", status, stderr)
	}
}
