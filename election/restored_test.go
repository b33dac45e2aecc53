package election

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// A copy of the directory is doubted, also after a restart, until the master of its log answers.
func TestRestoredLogIsDoubted(t *testing.T) {
	dir, log := t.TempDir(), slog.New(slog.DiscardHandler)
	if openRestoredLog(dir, log).doubts("m") || openRestoredLog(dir, log).doubts("m") {
		t.Fatal("an original is doubted")
	}
	if err := os.WriteFile(filepath.Join(dir, markFile), []byte("1\n"), 0o600); err != nil { // the mark of an older file
		t.Fatal(err)
	}
	state := &group.State{Groups: map[string]*group.Group{"m": {Phase: group.Stable, LastVersion: 1, Opened: group.Master{Addr: "a", RunID: "master"}}}}
	for _, runID := range []string{"restarted", "master"} {
		r := openRestoredLog(dir, log)
		if !r.doubts("m") {
			t.Fatal("a copy is not doubted")
		}
		groups := map[string]*monitored{"m": {nodes: map[string]*node{"a": {connected: true, hello: &protocol.HelloReply{RunID: runID}}}}}
		if r.markDue(state, groups) {
			r.mark(t.Context())
		}
		if r.doubts("m") == (runID == "master") {
			t.Errorf("after an answer of the process %q, doubts is %v", runID, r.doubts("m"))
		}
	}
	if openRestoredLog(dir, log).doubts("m") {
		t.Error("a confirmed copy is doubted")
	}
}

// A backup from before a change of the holders is recognized even if it overwrites the files in place.
func TestLogRestoredInPlaceIsDoubted(t *testing.T) {
	r := openRestoredLog(t.TempDir(), slog.New(slog.DiscardHandler))
	backup, err := os.ReadFile(r.file)
	if err != nil || len(backup) == 0 {
		t.Fatalf("the mark is %q, %v: the file system must record creation times", backup, err)
	}
	g := &group.Group{}
	state := &group.State{Groups: map[string]*group.Group{"m": g}}
	testkit.Eventually(t, "the mark changes with the holders", func() bool { // creation times are coarse
		if g.LastVersion++; r.markDue(state, nil) {
			r.mark(t.Context())
		}
		return creationTime(r.file) != string(backup)
	})
	if r.markDue(state, nil) {
		t.Error("the mark is written although nothing has changed")
	}
	if err := os.WriteFile(r.file, backup, 0o600); err != nil {
		t.Fatal(err)
	}
	if !openRestoredLog(filepath.Dir(r.file), r.log).doubts("m") {
		t.Error("the restored log is not doubted")
	}
}
