package serve

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"holdfast/conf"
)

// restart returns whether a start of the machine holds it.
func restart(p plan) (held bool, err error) {
	m := &machine{plan: p, log: slog.New(slog.DiscardHandler)}
	err = m.checkOrigin()
	return m.held.Load(), err
}

func replaceByCopy(t *testing.T, dir string) {
	t.Helper()
	must(t, os.Rename(dir, dir+".old"))
	must(t, os.CopyFS(dir, os.DirFS(dir+".old")))
}

func TestOnlyASingleMembersCopyIsHeld(t *testing.T) {
	for _, machines := range [][]string{{"::1"}, {"::1", "b"}} {
		p := member(t, "--peers ::1", machines...)
		expect := func(when string, want bool) {
			t.Helper()
			if held, err := restart(p); held != want || err != nil {
				t.Fatalf("%v, %s: held is %v, error %v", machines, when, held, err)
			}
		}
		expect("original", false)
		replaceByCopy(t, componentDir(p.dir, conf.Sentinel))
		expect("copy", len(machines) == 1)
		expect("copy, second start", len(machines) == 1)
		if err := Confirm(t.Context(), []string{t.TempDir(), p.dir}, io.Discard); (err == nil) != (len(machines) == 1) {
			t.Errorf("%v: confirm says %v", machines, err)
		}
		expect("confirmed", false)
		expect("confirmed, second start", false)
	}
}

func TestCopyOfAnEarlierReleaseIsRecognized(t *testing.T) {
	for name, c := range map[string]struct {
		backdated []string
		held      bool
	}{
		"original":                 {nil, false},
		"a copy with its times":    {[]string{"sentinel/sentinel-id", "sentinel/raft.db"}, true},
		"a copy without its times": {[]string{"node/epoch"}, true},
		"moved, and has run since": {[]string{"sentinel/sentinel-id"}, false},
	} {
		p := member(t, "--peers ::1", "::1")
		if idOf(raftLog(p.dir)).Born == 0 {
			t.Skip("the file system of the temporary directory records no creation times")
		}
		run := func() {
			must(t, os.WriteFile(raftLog(p.dir), []byte("log"), 0o600))
			must(t, os.WriteFile(filepath.Join(p.dir, "node/epoch"), []byte(`{"group":"g","promised_epoch":1}`), 0o600))
		}
		expect := func(when string, want bool) {
			t.Helper()
			if held, err := restart(p); held != want || err != nil {
				t.Errorf("%s, %s: held is %v, error %v", name, when, held, err)
			}
		}
		must(t, os.WriteFile(filepath.Join(p.dir, "sentinel/sentinel-id"), nil, 0o600))
		run()
		for _, file := range c.backdated {
			must(t, os.Chtimes(filepath.Join(p.dir, file), time.Time{}, time.Now().Add(-time.Hour)))
		}
		if timesShowCopy(p.dir, time.Now().Add(-time.Minute)) {
			t.Errorf("%s: times count although the clock was set back", name)
		}
		expect("first start", c.held)
		run()
		expect("second start", c.held)
		must(t, os.WriteFile(confirmFile(p.dir), nil, 0o600))
		expect("confirmed", false)
		expect("after the confirmation", false)
	}
}

func TestClaimedMachineStaysDownUntilConfirmed(t *testing.T) {
	p := member(t, "--peers ::1", "::1")
	must(t, origin{Emptied: time.Now(), ClaimedBy: "b"}.write(p.dir))
	if _, err := restart(p); !errors.Is(err, ErrClaimed) {
		t.Fatalf("got %v", err)
	}
	must(t, Confirm(t.Context(), []string{p.dir}, io.Discard))
	if _, err := restart(p); err != nil || !readOrigin(p.dir).Emptied.IsZero() {
		t.Errorf("got %v, and the origin %+v", err, readOrigin(p.dir))
	}
}

func TestRejoiningKeepsEveryFile(t *testing.T) {
	for _, keepNode := range []bool{false, true} {
		p := member(t, "--peers ::1", "::1")
		cfg, err := p.check(nil)
		must(t, err)
		data := filepath.Join(componentDir(p.dir, conf.Node), "dump.rdb")
		must(t, os.WriteFile(data, nil, 0o600))
		folders, err := (&rejoining{machines: []string{"::1", "b"}, keepNode: keepNode}).prepare(p, cfg)
		must(t, err)
		if exists(data) != keepNode || exists(filepath.Join(folders[0], "dump.rdb")) == keepNode || !exists(filepath.Join(folders[len(folders)-1], "raft.db")) {
			t.Errorf("keepNode %v: the files are misplaced; the folders are %v", keepNode, folders)
		}
		if storedMembers(p.dir) != nil || list(p.memory().machines) != "::1,b" {
			t.Errorf("keepNode %v: members %v, memory %v", keepNode, storedMembers(p.dir), p.memory())
		}
	}
}
