package backend_test

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/backend/internal/format/aof/disktest"
	"holdfast/backend/netio/testkit"
)

// A writer that was stopped in the middle of a rotation still lists its next file. That must not happen after a later
// rewrite, whose base already has the commands of that file.
func TestRewriteWaitsForAStoppedWriter(t *testing.T) {
	t.Parallel()
	disk := disktest.New()
	p := beginOn(t, disk, t.TempDir(), "--appendonly", "yes", "--enable-debug-command", "yes").loaded()
	rewritten := func() bool { return p.info("aof_rewrite_in_progress") == "0" }
	release := sync.OnceFunc(disk.Hold())
	defer release()
	p.must("INCR n")
	testkit.Eventually(t, "the writer's sync hangs", func() bool { return disk.Holding() > 0 })
	disk.Hold()() // later syncs pass
	p.must("BGREWRITEAOF")
	testkit.Eventually(t, "the base is written", func() bool {
		return slices.ContainsFunc(disk.Names(), func(f string) bool { return strings.Contains(f, "temp-rewrite") && len(disk.Read(f)) > 0 })
	})
	p.mustAll("INCR n", "CONFIG SET appendonly no")
	testkit.Eventually(t, "the first rewrite is canceled", rewritten)
	p.must("BGREWRITEAOF")
	defer time.AfterFunc(100*time.Millisecond, release).Stop() // a rewrite that does not wait finishes first
	testkit.Eventually(t, "the second rewrite has ended", rewritten)
	p.must("DEBUG LOADAOF")
	if got := p.must("GET n").Text; got != "2" {
		t.Errorf("two increments load as %s", got)
	}
}
