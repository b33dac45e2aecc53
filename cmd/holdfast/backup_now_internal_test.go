package main

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestBackupNowAndQuickVerify(t *testing.T) {
	store := t.TempDir()
	n := startBackedUpNode(t, store)
	n.write("SET a 1")
	wantBackup(t, "now -p "+n.port, `Stored a snapshot of \d{4}-.*, at position 0-\w+@\d+\ndone`)
	wantBackup(t, "verify --quick --max-age 1h "+store, `@\d+\nValid\.\ndone`)
	snapshots, _ := filepath.Glob(store + "/*/*/*.rdb")
	if len(snapshots) != 2 {
		t.Fatalf("the snapshots are %v", snapshots)
	}

	// Only a download would show that this snapshot is none.
	abandoned := filepath.Join(store, "abandoned", filepath.Base(filepath.Dir(snapshots[0])))
	noError(t, os.MkdirAll(abandoned, 0o700))
	name, then := abandoned+"/0000000000000001-20010909T014640Z.rdb", time.Unix(1e9, 0)
	noError(t, os.WriteFile(name, []byte("x"), 0o600))
	noError(t, os.Chtimes(name, then, then))
	wantBackup(t, "verify --quick "+store, `Valid\.\ndone`)
	wantBackup(t, "verify --quick --max-age 1h "+store, `error: group abandoned: the backup ends at 2001-.*--group`)

	for _, name := range snapshots {
		noError(t, os.Remove(name))
	}
	wantBackup(t, "verify --quick "+store, `error: .*snapshot is missing`)
}
