package election

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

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
	state := &group.State{Groups: map[string]*group.Group{"m": {Phase: group.Stable, Opened: group.Master{Addr: "a", RunID: "master"}}}}
	for _, runID := range []string{"restarted", "master"} {
		r := openRestoredLog(dir, log)
		if !r.doubts("m") {
			t.Fatal("a copy is not doubted")
		}
		groups := map[string]*monitored{"m": {nodes: map[string]*node{"a": {connected: true, hello: &protocol.HelloReply{RunID: runID}}}}}
		if r.confirm(state, groups) {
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
