package election

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// A copy of the directory is doubted, also after a restart, until the master of its log answers.
func TestRestoredLogIsDoubted(t *testing.T) {
	dir, log := t.TempDir(), slog.New(slog.DiscardHandler)
	g := &group.Group{Name: "m", Founding: "f", Phase: group.Stable, LastVersion: 1, Opened: group.Master{Addr: "a", RunID: "master"}}
	for start := range 2 {
		if openRestoredLog(dir, log).doubts(g) {
			t.Fatalf("an original is doubted at start %d", start)
		}
	}
	if err := os.WriteFile(filepath.Join(dir, markFile), []byte("1\n"), 0o600); err != nil { // the mark of an older file
		t.Fatal(err)
	}
	state := &group.State{Groups: map[string]*group.Group{"m": g}}
	for _, runID := range []string{"restarted", "master"} {
		r := openRestoredLog(dir, log)
		if !r.doubts(g) {
			t.Fatal("a copy is not doubted")
		}
		groups := map[string]*monitored{"m": {nodes: map[string]*node{"a": {connected: true, hello: &protocol.HelloReply{RunID: runID}}}}}
		if r.markDue(state, groups) {
			r.marker()(t.Context())
		}
		if r.doubts(g) == (runID == "master") {
			t.Errorf("after an answer of the process %q, doubts is %v", runID, r.doubts(g))
		}
	}
	if openRestoredLog(dir, log).doubts(g) {
		t.Error("a confirmed copy is doubted")
	}
}

// A backup from before a change of the holders is recognized even if it overwrites the files in place.
func TestLogRestoredInPlaceIsDoubted(t *testing.T) {
	r := openRestoredLog(t.TempDir(), slog.New(slog.DiscardHandler))
	backup, err := os.ReadFile(r.file)
	if err != nil || len(backup) <= 1 {
		t.Fatalf("the mark is %q, %v: the file system must record creation times", backup, err)
	}
	g, silent := &group.Group{Name: "m", Founding: "f"}, map[string]*monitored{"m": {}}
	state := &group.State{Groups: map[string]*group.Group{"m": g}}
	testkit.Eventually(t, "the mark changes with the holders", func() bool { // creation times are coarse
		if g.LastVersion++; r.markDue(state, silent) {
			r.marker()(t.Context())
		}
		return !strings.HasPrefix(string(backup), creationTime(r.file))
	})
	if r.markDue(state, silent) {
		t.Error("the mark is written although nothing has changed")
	}
	if err := os.WriteFile(r.file, backup, 0o600); err != nil {
		t.Fatal(err)
	}
	if !openRestoredLog(filepath.Dir(r.file), r.log).doubts(g) {
		t.Error("the restored log is not doubted")
	}
}

// A raft log that is restored without the rest of the directory is behind the mark.
func TestLogRestoredAloneIsDoubted(t *testing.T) {
	dir, log := t.TempDir(), slog.New(slog.DiscardHandler)
	g := &group.Group{Name: "m", Founding: "f", Phase: group.Stable, Opened: group.Master{Addr: "a", RunID: "master"}}
	state := &group.State{Groups: map[string]*group.Group{"m": g}}
	for _, start := range []struct {
		generation string
		version    uint64
		answering  string
		doubted    bool
	}{
		{"f", 5, "restarted", false},
		{"f", 3, "restarted", true},
		{"f", 3, "restarted", true},
		{"another", 1, "restarted", false},
		{"f", 3, "master", false},
		{"f", 3, "restarted", false},
	} {
		r := openRestoredLog(dir, log)
		g.Founding, g.LastVersion = start.generation, start.version
		if r.markDue(state, map[string]*monitored{"m": {nodes: map[string]*node{"a": {connected: true, hello: &protocol.HelloReply{RunID: start.answering}}}}}) {
			r.marker()(t.Context())
		}
		if r.doubts(g) != start.doubted {
			t.Errorf("%+v: doubts is %v", start, !start.doubted)
		}
	}
}

// 0.2.0 reads and writes the mark: its bytes must not change.
func TestMarkHasTheReleasedFormat(t *testing.T) {
	dir, log := t.TempDir(), slog.New(slog.DiscardHandler)
	file := filepath.Join(dir, "log-mark")
	r := openRestoredLog(dir, log)
	r.versions["f1"] = 7
	r.marker()(t.Context())
	var s unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, file, 0, unix.STATX_BTIME, &s); err != nil || s.Mask&unix.STATX_BTIME == 0 {
		t.Fatalf("%v: the file system must record creation times", err)
	}
	want := fmt.Sprintf("%d%09d\nf1 7\n", s.Btime.Sec, s.Btime.Nsec)
	if got, err := os.ReadFile(file); string(got) != want {
		t.Fatalf("got %q, %v; want %q", got, err, want)
	}
	if r = openRestoredLog(dir, log); r.confirmed != nil || r.versions["f1"] != 7 {
		t.Errorf("%q was read as %+v", want, r)
	}
}
