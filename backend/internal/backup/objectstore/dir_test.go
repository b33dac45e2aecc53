package objectstore

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

func wantEntries(t *testing.T, dir string, want ...string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	var got []string
	for _, entry := range entries {
		got = append(got, entry.Name())
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%s has %q, %v; want %q", dir, got, err, want)
	}
}

func TestMissingRootIsAMistakeOnlyForReaders(t *testing.T) {
	url := "file://" + t.TempDir() + "/a%20b/c"
	_, err := OpenExisting(url, "", nil)
	wantError(t, err, "/a b/c does not exist")
	wantNames(t, open(t, url, ""), "")
	put(t, open(t, url, ""), "g/a", nil)
	s, err := OpenExisting(url, "", nil)
	must(t, err)
	wantNames(t, s, "", "g/a")
}

func TestRootMayBeALinkToAFileSystem(t *testing.T) {
	disk, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
	must(t, os.Symlink(disk, link))
	for _, dir := range []string{"lost+found", ".snapshot"} {
		must(t, os.Mkdir(filepath.Join(disk, dir), 0o700))
		must(t, os.WriteFile(filepath.Join(disk, dir, "foreign"), nil, 0o600))
	}
	must(t, os.Symlink("gone", filepath.Join(disk, "dangling")))
	s := Dir(link)
	put(t, s, "g/e/a", nil)
	wantNames(t, s, "", "g/e/a")
	must(t, s.Delete(t.Context(), "g/e/a"))
	wantEntries(t, link, ".snapshot", "dangling", "lost+found")
}

func TestRootThatIsAFileIsAnError(t *testing.T) {
	s := Dir(file(t, ""))
	_, err := s.List(t.Context(), "")
	wantError(t, err, "not a directory")
	wantError(t, s.Put(t.Context(), "a", strings.NewReader(""), 0), "not a directory")
}

func TestPutRemovesOnlyOldLeftovers(t *testing.T) {
	s := Dir(t.TempDir())
	for name, age := range map[string]time.Duration{unfinishedPrefix + "old": 2 * unfinishedLife, unfinishedPrefix + "new": 0, ".foreign": 2 * unfinishedLife} {
		must(t, os.WriteFile(s.path(name), nil, 0o600))
		must(t, os.Chtimes(s.path(name), time.Time{}, time.Now().Add(-age)))
	}
	put(t, s, "a", nil)
	wantError(t, s.Put(t.Context(), "g/short", strings.NewReader(""), 1), "EOF")
	wantEntries(t, string(s), ".foreign", unfinishedPrefix+"new", "a")
}

func TestDiskErrorsNameTheRemedy(t *testing.T) {
	for errno, want := range map[syscall.Errno]string{
		syscall.ENOSPC: "make room in /b", syscall.EDQUOT: "make room in /b", syscall.EROFS: "ReadWritePaths=-/b", syscall.EACCES: "needs access to /b",
	} {
		wantError(t, Dir("/b").explain(&os.PathError{Op: "write", Path: "/b/a", Err: errno}), errno.Error(), want)
	}
}
