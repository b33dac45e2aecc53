package storage

import (
	"path/filepath"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// Messages reach no append-only file. The group still restarts without a full resync, and the previous release
// loads its files, also without a snapshot that gives it the position.
func TestMessagesStayOffTheDisk(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	released := harness.PreviousRelease(t)
	const args, message = "--nodes 2 --sentinels 1", "a-message-that-no-file-has"
	c := harness.StartCluster(t, args)
	for i, next := range []string{harness.Program(), released, harness.Program()} {
		c.AwaitHealthy()
		harness.MustDo(t, c.Proxy(), "PUBLISH", "channel", message)
		wantIncrement(c, 2*i+1)
		harness.MustDo(t, c.Proxy(), "EVAL", "redis.call('PUBLISH','channel',ARGV[1]) return redis.call('INCR',KEYS[1])", "1", "counter", message)
		harness.MustDo(t, c.Proxy(), "SPUBLISH", "channel", message)
		if i == 1 && !strings.Contains(harness.MustDo(t, c.Master().Addr, "INFO", "stats"), "sync_full:0") {
			t.Error("the restart has caused a full resync")
		}
		for _, node := range append(c.Replicas(), c.Master()) {
			harness.MustDo(t, node.Addr, "CONFIG", "SET", "save", "")
		}
		c.Stop()
		files, _ := filepath.Glob(filepath.Join(c.Opts.Dir, "n*", "appendonlydir", "*.aof"))
		if len(files) < 2 {
			t.Fatalf("the append-only files are %q", files)
		}
		for _, file := range files {
			if harness.CountInFile(t, file, message) > 0 {
				t.Errorf("%s has a message", file)
			}
		}
		c = harness.LaunchCluster(t, next, c.Opts.Dir, c.Ports(), args)
		if err := c.AwaitReady(); err != nil {
			t.Fatal(err)
		}
	}
	wantIncrement(c, 7)
}
