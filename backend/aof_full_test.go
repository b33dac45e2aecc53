package backend_test

import (
	"strings"
	"testing"

	"holdfast/backend/internal/format/aof/disktest"
	"holdfast/backend/netio/testkit"
)

// The disk has room for the data, but not for the commands that wait to be appended. The node replaces its
// files by itself, also after rewrites that found no room, and every crash leaves files that load.
func TestLogThatFilledTheDiskIsReplaced(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"always", "everysec", "no"} {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			disk := disktest.New()
			flags := []string{"--dir", "/data", "--appendonly", "yes", "--appendfsync", policy}
			p := beginOn(t, disk, t.TempDir(), flags...).loaded()
			persistence := func(name string) string { return field(p.must("INFO persistence").Text, name) }
			p.must("SET a 1")
			testkit.Eventually(t, "the file has the write", func() bool { return persistence("aof_buffer_length") == "0" }) // or the script is refused
			disk.Limit(0)
			_, _ = ask(t, p.data, "EVAL", "for i = 1, 100 do redis.call('SET', 'b', ARGV[1] .. i) end", "0", strings.Repeat("x", 1000))
			testkit.Eventually(t, "the file fails", func() bool { return persistence("aof_last_write_status") == "err" })
			_, _ = ask(t, p.data, "BGREWRITEAOF") // unless the node has begun one
			testkit.Eventually(t, "a rewrite fails", func() bool { return persistence("aof_last_bgrewrite_status") == "err" })

			disk.Limit(20_000)
			testkit.Eventually(t, "writes continue", func() bool { _, err := ask(t, p.data, "SET", "c", "3"); return err == nil })
			p.rewritten()
			digest := p.must("DEBUG DIGEST").Text
			p.must("CONFIG SET appendfsync always")
			p.must("WAITAOF 1 0 50000")
			next := disk.Crash(nil)
			p.abandon()
			if beginOn(t, next, t.TempDir(), flags...).loaded().must("DEBUG DIGEST").Text != digest {
				t.Error("other data after the crash")
			}
		})
	}
}
