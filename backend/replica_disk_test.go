package backend_test

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/backend/internal/format/aof/disktest"
	"holdfast/backend/internal/persist"
	"holdfast/backend/netio/testkit"
)

// A replica with a full disk keeps acknowledging beyond what its append-only file may lag, and has complete
// files again once there is room.
func TestReplicaWithAFullDiskKeepsAcknowledging(t *testing.T) {
	testkit.Long(t)
	flags := []string{"--appendonly", "yes", "--save", ""}
	master, disk, dir := found(t, 1, 0)[0], disktest.New(), t.TempDir()
	replica := beginOn(t, disk, dir, append(flags, "--managed", "yes")...)
	testkit.Eventually(t, "it is loaded", func() bool { return replica.fact("g 0 0 0", "loading") == "0" })
	replica.group("", "SEAL g 1")
	replica.group("", fmt.Sprintf("FOLLOW g 1 127.0.0.1 %d", master.port))
	settle(t, master, replica)
	replica.rewritten()

	disk.Limit(0)
	value := strings.Repeat("v", 8<<20)
	for i := range persist.LagLimit/len(value) + 4 {
		master.lease(1, patience)
		if got := reply(t, master.data, "SET", "k", fmt.Sprint(i, value)); got != "OK" {
			t.Fatal(got)
		}
		settle(t, master, replica)
	}

	testkit.Eventually(t, "a rewrite has failed", func() bool { return replica.persistence("aof_last_bgrewrite_status") == "err" })
	disk.Limit(-1)
	testkit.Eventually(t, "the files are rewritten", func() bool {
		return replica.persistence("aof_last_bgrewrite_status") == "ok" && replica.persistence("aof_rewrite_in_progress") == "0"
	})
	next := disk.Crash(nil)
	replica.abandon()
	restarted := beginOn(t, next, dir, flags...)
	testkit.Eventually(t, "it is loaded again", func() bool { return restarted.fact("g 0 0 0", "loading") == "0" })
	if restarted.must("DEBUG DIGEST").Text != master.must("DEBUG DIGEST").Text {
		t.Error("the files lack writes")
	}
}

// A rewind replaces the writer of the append-only file. The error of the old one must not outlive it.
func TestFailedSyncEndsWithARewind(t *testing.T) {
	t.Parallel()
	disk := disktest.New()
	old := managedOn(t, disk, t.TempDir(), "--appendonly", "yes", "--auto-aof-rewrite-percentage", "0")
	m := managedOn(t, disktest.New(), t.TempDir())
	old.leadAlone(1)
	m.followIn(1, old)
	m.awaitCopyOf(old)
	old.must("SET key 1")
	settle(t, old, m)
	m.leadAlone(2)
	disk.FailSyncs(true)
	old.wrote("PUBLISH channel message")
	testkit.Eventually(t, "the rewrites pause", func() bool { return old.persistence("aof_rewrites_consecutive_failures") == "3" })
	disk.FailSyncs(false)
	old.followIn(2, m)
	old.awaitCopyOf(m)
	testkit.Eventually(t, "the file is written again", func() bool { return old.persistence("aof_last_write_status") == "ok" })
}
