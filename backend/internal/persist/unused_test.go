package persist

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"holdfast/backend/internal/format/aof"
)

func put(t *testing.T, path string) string {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte("content"), 0o600)); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestMoveAsideKeepsTheContent(t *testing.T) {
	root := t.TempDir()
	link := filepath.Join(root, "link")
	if err := os.Symlink(filepath.Base(put(t, filepath.Join(root, "target"))), link); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{put(t, filepath.Join(root, "file")), link} {
		dir := filepath.Join(root, "aside")
		err := moveAside(dir, path)
		kept, _ := os.ReadFile(filepath.Join(dir, filepath.Base(path)))
		if err != nil || string(kept) != "content" || statOrNil(path) != nil {
			t.Errorf("%s: error %v, kept %q, still there: %v", path, err, kept, statOrNil(path) != nil)
		}
	}
}

// The node tries again every few seconds.
func TestFailedMoveAsideLeavesNothing(t *testing.T) {
	dir, link := filepath.Join(t.TempDir(), "aside"), filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(t.TempDir(), link); err != nil { // a directory can be neither linked nor copied
		t.Fatal(err)
	}
	if err := moveAside(dir, link); err == nil || statOrNil(dir) != nil {
		t.Errorf("error %v, the directory stays: %v", err, statOrNil(dir) != nil)
	}
}

func TestForeignFilesDoNotCountAsReplacedData(t *testing.T) {
	root := t.TempDir()
	for _, kind := range []string{"aof", "rdb", "state"} {
		put(t, filepath.Join(unusedDir(root, kind, time.Now()), "file"))
	}
	put(t, filepath.Join(ReplacedDir(root, "id", 1), "file"))
	if got := countReplaced(root); got != 1 {
		t.Errorf("counted %d directories", got)
	}
}

// overlayDisk replaces a file by a copy when it is opened for writing.
type overlayDisk struct{ aof.Disk }

func (d overlayDisk) Append(name string) (aof.File, int64, error) {
	if err := copyFile(name, name); err != nil {
		return nil, 0, err
	}
	return d.Disk.Append(name)
}

func TestOnlyOthersCanMakeAFileForeign(t *testing.T) {
	for _, replaced := range []bool{false, true} {
		path := put(t, filepath.Join(t.TempDir(), "a.1.incr.aof"))
		g := guardDisk(overlayDisk{aof.OS}, filepath.Dir(path), "a", func(string) error { return nil })
		if replaced {
			if err := copyFile(path, path); err != nil {
				t.Fatal(err)
			}
		}
		file, _, err := g.Append(path)
		if err != nil {
			t.Fatal(err)
		}
		file.Close()
		if lost := g.lostAny([]string{path}); lost != replaced {
			t.Errorf("replaced: %v, lost: %v", replaced, lost)
		}
	}
}
