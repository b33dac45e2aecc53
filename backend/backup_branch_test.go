package backend_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/backend/internal/archive"
	"holdfast/backend/internal/backup/objectstore"
	"holdfast/backend/netio/testkit"
)

const branchState = "holdfast_backup_branch_state"

// branchOf waits until the store has a master's branch.
func (v *backupDir) branchOf(m *process) (found *archive.Catalog) {
	testkit.Eventually(v.t, "the store has the branch", func() bool {
		all, _ := archive.Open(v.t.Context(), objectstore.Dir(filepath.Join(v.dir, "b")))
		for _, line := range all {
			if found = line.(*archive.Catalog); found.Branch().ID == m.info("master_replid") {
				return true
			}
		}
		return false
	})
	return found
}

// saved returns a master that has a backup, and its directory, which has its data.
func (v *backupDir) saved() (m *process, dir string) {
	dir = v.t.TempDir()
	m = life(v.t, dir, v.flags("--managed", "yes")...)
	m.leadAlone(1)
	m.must("SET k common")
	m.awaitBackup()
	m.must("SAVE")
	return m, dir
}

func TestIdleMasterNoticesAnUnrecognizedClone(t *testing.T) {
	v := newBackupDir(t)
	m, dir := v.saved()
	clone := life(t, crashed(t, dir), v.flags()...)
	clone.leadAlone(2)
	clone.must("SET k staging")
	m.awaitInfo(branchState, archive.Contested)
	clone.awaitInfo(branchState, archive.Contested)
	if notice := m.info("holdfast_backup_branch_notice"); !strings.HasSuffix(notice, clone.info("master_replid")) {
		t.Error("the command does not dismiss the clone:", notice)
	}
	if err := v.branchOf(clone).Dismiss(t.Context()); err != nil {
		t.Fatal(err)
	}
	m.awaitInfo(branchState, "")
	clone.awaitInfo(branchState, archive.Dismissed)
	if got := v.latest().must("GET k").Text; got != "common" {
		t.Error("the backup has", got)
	}
	if err := v.branchOf(clone).Keep(t.Context()); err != nil {
		t.Fatal(err)
	}
	m.awaitInfo(branchState, archive.Contested)
	clone.awaitBackup()
}

func TestCopiedDiskIsRememberedUntilKept(t *testing.T) {
	v := newBackupDir(t)
	m, dir := v.saved()
	m.stop()
	dir = copied(t, dir)
	life(t, dir, v.flags()...).stop() // it has a new node ID now
	m = life(t, dir, v.flags()...)
	m.leadAlone(2)
	m.awaitInfo(branchState, archive.Copied)
	if err := v.branchOf(m).Keep(t.Context()); err != nil {
		t.Fatal(err)
	}
	m.awaitInfo(branchState, "")
}

// The old master needs no acknowledgements, and writes beside its successor.
func TestFailoverToARestoredReplicaRaisesNothing(t *testing.T) {
	v := newBackupDir(t)
	m, dir := v.saved()
	dir = copied(t, dir)
	r := life(t, dir, v.flags()...)
	r.followIn(1, m)
	testkit.Eventually(t, "the replica forgets that it is a copy", func() bool {
		_, err := os.Stat(filepath.Join(dir, "backup-copied"))
		return err != nil
	})
	r.leadAlone(2)
	for _, p := range []*process{r, m, r} {
		p.must("INCR n")
		p.awaitBackup()
	}
	c := v.branchOf(r)
	if b, met := c.Branch(), c.Strangers([]string{m.info("master_replid")}); b.State != "" || len(met) > 0 {
		t.Errorf("the branch is %+v, and the old master would answer %v", b, met)
	}
}

func TestRestartedMasterCatchesUpOnPruning(t *testing.T) {
	v := newBackupDir(t)
	m, dir := v.saved()
	m.backUpNow()
	m.must("SAVE")
	m.stop()
	m = life(t, dir, v.flags("--backup-retention", "1s", "--backup-interval", "70ms")...) // the wait outlasts the retention
	m.leadAlone(2)
	m.awaitBackup()
	first := v.objects(".rdb")[0]
	m.backUpNow()
	testkit.Eventually(t, "the first snapshot is deleted", func() bool { return v.objects(".rdb")[0] != first })
}

// Only the second master's headers say that the first and the third belong to one group.
func TestLostHeaderMakesNoAncestorASecondWriter(t *testing.T) {
	v := newBackupDir(t)
	m, _ := v.saved()
	for epoch := 1; epoch <= 2; epoch++ {
		next := life(t, t.TempDir(), v.flags("--managed", "yes")...)
		next.followIn(epoch, m)
		next.awaitCopyOf(m)
		m.stop()
		m = next
		m.leadAlone(epoch + 1)
		m.must("INCR n")
		m.awaitBackup()
	}
	for _, name := range v.objects(".zst") {
		if strings.Contains(name, m.info("master_replid2")) {
			if err := os.Truncate(name, 1); err != nil {
				t.Fatal(err)
			}
		}
	}
	m.awaitInfo("holdfast_backup_gaps", "1")
	m.awaitBackup()
	m.must("CONFIG SET backup-retention 1s")
	snapshots := v.objects(".rdb")
	testkit.Eventually(t, "the master prunes its first snapshot", func() bool {
		m.backUpNow()
		_, err := os.Stat(snapshots[len(snapshots)-1])
		return err != nil
	})
}
