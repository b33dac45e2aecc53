package backend_test

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"holdfast/backend/internal/datadir"
	"holdfast/backend/netio/testkit"
)

// life starts a node of a group on a directory and waits until it has loaded its data.
func life(t *testing.T, dir string, flags ...string) *process {
	t.Helper()
	p := begin(t, dir, flags...)
	testkit.Eventually(t, "it is loaded", func() bool { return p.fact("g 0 0 0", "loading") == "0" })
	return p
}

func (p *process) incarnation() string { return p.fact("g 0 0 0", "incarnation") }

// copied returns a copy of a directory. It begins again if a running node renames a temporary file meanwhile.
func copied(t *testing.T, dir string) (there string) {
	t.Helper()
	testkit.Eventually(t, "the directory is copied", func() bool {
		there = t.TempDir()
		err := os.CopyFS(there, os.DirFS(dir))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.Fatal(err)
		}
		return err == nil
	})
	return there
}

// crashed returns a copy of the directory in the state after a crash at this moment. The marks in
// its files are those of the copy, so the node does not take it for one.
func crashed(t *testing.T, dir string) string {
	t.Helper()
	there := copied(t, dir)
	for _, name := range []string{"node-id", "incarnation", "alone"} {
		edit(t, filepath.Join(there, name), func(text map[string]any, own datadir.Mark) {
			text["inode"], text["born"], text["volume"] = own.Inode, own.Born, own.Volume
		})
	}
	return there
}

// edit changes a JSON file, if it exists. The file keeps its identity.
func edit(t *testing.T, file string, change func(text map[string]any, own datadir.Mark)) {
	t.Helper()
	var text map[string]any
	own, err := datadir.Read(file, &text)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	if err == nil {
		change(text, own)
		delete(text, "checksum")
		b, _ := json.Marshal(text)
		err = os.WriteFile(file, b, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// grown starts a node of a group with data of its own.
func grown(t *testing.T, flags ...string) *process {
	t.Helper()
	p := life(t, t.TempDir(), append([]string{"--managed", "yes"}, flags...)...)
	p.group("", "SEAL g 1")
	p.group("", "PROMOTE g 1 "+p.fact("g 1 1 0", "run-id")+" 1 0")
	testkit.Eventually(t, "it serves", func() bool { return p.fact("g 1 1 1", "serving") == "1" })
	p.lease(1, 3600e9)
	p.must("SET k v")
	return p
}

// A clean shutdown with a save proves once what the node has.
func TestIncarnationOutlivesACleanEnd(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for name, flags := range map[string][]string{
		"snapshot":         {"--save", "3600 1000"},
		"append-only file": {"--appendonly", "yes"},
		"both":             {"--appendonly", "yes", "--save", "3600 1000"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := grown(t, flags...)
			first := p.incarnation()
			if other := life(t, crashed(t, p.dir), flags...); other.incarnation() == first {
				t.Error("it survived a crash")
			}
			p.stop()
			p = life(t, p.dir, flags...)
			if p.incarnation() != first {
				t.Error("it did not survive a clean end")
			}
			if other := life(t, crashed(t, p.dir), flags...); other.incarnation() == first {
				t.Error("a crash after the clean end was proven by that")
			}
			p.stop()
			p = life(t, p.dir, flags...)
			if p.incarnation() != first {
				t.Error("it did not survive a second clean end")
			}
		})
	}
}

// An end without a save proves nothing, and neither does data that differs from what was saved.
func TestIncarnationOfOtherData(t *testing.T) {
	t.Parallel()
	p := grown(t, "--save", "3600 1000")
	first := p.incarnation()
	p.must("SAVE")
	old := crashed(t, p.dir)
	p.must("SET k w")
	p.stop()
	proof, err := os.ReadFile(filepath.Join(p.dir, "incarnation"))
	if err != nil {
		t.Fatal(err)
	}
	older := crashed(t, p.dir)
	dump, err := os.ReadFile(filepath.Join(old, "dump.rdb"))
	if err != nil {
		t.Fatal(err)
	}
	for file, text := range map[string][]byte{"dump.rdb": dump} {
		if err := os.WriteFile(filepath.Join(older, file), text, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if other := life(t, older); other.incarnation() == first {
		t.Error("an older snapshot was taken for what was held")
	}
	gone := crashed(t, p.dir)
	if err := os.Remove(filepath.Join(gone, "dump.rdb")); err != nil {
		t.Fatal(err)
	}
	if other := life(t, gone); other.incarnation() == first {
		t.Error("nothing was taken for what was held")
	}
	broken := crashed(t, p.dir)
	if err := os.WriteFile(filepath.Join(broken, "incarnation"), proof[:len(proof)/2], 0o644); err != nil {
		t.Fatal(err)
	}
	if other := life(t, broken); other.incarnation() == first {
		t.Error("half a proof was believed")
	}
	if other := life(t, copied(t, p.dir)); other.incarnation() == first {
		t.Error("a copy of the directory goes by the same incarnation")
	}
	unsaved := life(t, crashed(t, p.dir), "--save", "")
	if unsaved.incarnation() != first {
		t.Error("the proof was not believed")
	}
	unsaved.stop()
	if other := life(t, unsaved.dir, "--save", ""); other.incarnation() == first {
		t.Error("an end without a save proved something")
	}
}

// If every write is on disk before it is confirmed, a crash loses nothing. The proof is valid until
// one of the settings is switched off.
func TestIncarnationOutlivesACrashWhereAllIsOnDisk(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	flags := []string{"--appendonly", "yes", "--appendfsync", "always", "--write-acks-durable", "yes"}
	p := grown(t, flags...)
	p.stop() // the group has adopted it after its start
	p = life(t, p.dir, flags...)
	first := p.incarnation()
	for range 3 {
		p = life(t, crashed(t, p.dir), flags...)
		if p.incarnation() != first {
			t.Fatal("it did not survive a crash")
		}
	}
	if other := life(t, copied(t, p.dir), flags...); other.incarnation() == first {
		t.Error("a copy of the directory goes by the same incarnation")
	}
	lost := crashed(t, p.dir)
	if err := os.RemoveAll(filepath.Join(lost, "appendonlydir")); err != nil {
		t.Fatal(err)
	}
	if other := life(t, lost, flags...); other.incarnation() == first {
		t.Error("no data was taken for all")
	}
	for setting, off := range map[string]string{"appendfsync": "everysec", "write-acks-durable": "no", "appendonly": "no"} {
		q := life(t, crashed(t, p.dir), flags...)
		q.must("CONFIG SET " + setting + " " + off)
		if other := life(t, crashed(t, q.dir), flags...); other.incarnation() == first {
			t.Errorf("a crash was survived after %s was set to %s", setting, off)
		}
	}
	// A start without the settings invalidates the proof.
	q := life(t, crashed(t, p.dir), "--appendonly", "yes")
	if q.incarnation() != first {
		t.Error("it did not survive a crash into other settings")
	}
	if other := life(t, crashed(t, q.dir), flags...); other.incarnation() == first {
		t.Error("the proof was not consumed")
	}
}

// An earlier build wrote proofs without a mark. Such a proof counts only if there is no node ID,
// which would show that a later build has run since.
func TestIncarnationProvenByAnEarlierBuild(t *testing.T) {
	t.Parallel()
	p := grown(t, "--appendonly", "yes")
	first := p.incarnation()
	p.stop()
	unmarked := func(dir string) string {
		edit(t, filepath.Join(dir, "incarnation"), func(text map[string]any, _ datadir.Mark) {
			delete(text, "inode")
			delete(text, "born")
			delete(text, "volume")
		})
		return dir
	}
	if other := life(t, unmarked(crashed(t, p.dir)), "--appendonly", "yes"); other.incarnation() == first {
		t.Error("it counted beside a lasting id")
	}
	old := unmarked(crashed(t, p.dir))
	if err := os.Remove(filepath.Join(old, "node-id")); err != nil {
		t.Fatal(err)
	}
	if other := life(t, old, "--appendonly", "yes"); other.incarnation() != first {
		t.Error("it did not count")
	}
}

func TestUnfinishedSnapshotsAreSwept(t *testing.T) {
	t.Parallel()
	dead := exec.Command("true")
	if err := dead.Run(); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	stay := []string{"temp-1.rdb", "temp-x.rdb", "temp--1.rdb", "temp-0.rdb", "other-5.rdb"}
	gone := "temp-" + strconv.Itoa(dead.Process.Pid) + ".rdb"
	for _, name := range append(stay, gone) {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	begin(t, dir)
	files, err := filepath.Glob(filepath.Join(dir, "*-*.rdb"))
	if err != nil {
		t.Fatal(err)
	}
	if left := strings.Join(files, " "); len(files) != len(stay) || strings.Contains(left, gone) {
		t.Errorf("left are %s", left)
	}
}
