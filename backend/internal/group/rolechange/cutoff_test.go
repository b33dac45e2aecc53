package rolechange

import (
	"os"
	"path/filepath"
	"testing"

	"holdfast/backend/internal/datadir"
	"holdfast/backend/protocol"
)

func TestOnlyTheOriginalCutoffCounts(t *testing.T) {
	f, backup := &CutoffFile{Dir: t.TempDir(), Files: new(datadir.Ledger)}, t.TempDir()
	want := protocol.Cutoff{RunID: "run", HoldersVersion: 2, Offset: 3, Receivers: "id@a:1"}
	if err := f.Store(want); err != nil {
		t.Fatal(err)
	}
	if m, _ := datadir.Read(filepath.Join(f.Dir, datadir.CutoffFile), new(markedCutoff)); !m.Proves() {
		t.Skip("the file system records no creation times")
	}
	if got := readCutoff(f.Dir); got != want {
		t.Errorf("the original has %+v", got)
	}
	if err := os.CopyFS(backup, os.DirFS(f.Dir)); err != nil || readCutoff(backup).RunID != "" {
		t.Errorf("a copy has %+v (%v)", readCutoff(backup), err)
	}
	if err := f.Remove(); err != nil || readCutoff(f.Dir).RunID != "" {
		t.Errorf("a removal leaves %+v (%v)", readCutoff(f.Dir), err)
	}
}
