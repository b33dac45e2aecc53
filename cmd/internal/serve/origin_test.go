package serve

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/conf"
)

// 0.2.0 reads and writes the origin: its fields must not change. It ignores the checksum.
func TestOriginHasTheReleasedFormat(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "sentinel", "origin")
	must(t, os.Mkdir(filepath.Dir(file), 0o700))
	for rest, o := range map[string]origin{
		``:               {},
		`,"copied":true`: {Copied: true},
		`,"emptied":"2026-03-12T22:03:41Z","claimed_by":"b"`: {Emptied: time.Date(2026, 3, 12, 22, 3, 41, 0, time.UTC), ClaimedBy: "b"},
	} {
		must(t, o.write(dir))
		var s unix.Statx_t
		must(t, unix.Statx(unix.AT_FDCWD, file, 0, unix.STATX_INO|unix.STATX_BTIME, &s))
		want := fmt.Sprintf(`{"file":{"inode":%d,"born":%d}%s}`+"\n", s.Ino, s.Btime.Sec*1e9+int64(s.Btime.Nsec), rest)
		if got, err := os.ReadFile(file); regexp.MustCompile(`,"checksum":"\w+"`).ReplaceAllString(string(got), "") != want {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
		if sentinelIsCopy(dir) != o.Copied {
			t.Errorf("%q is a copy: %v", want, !o.Copied)
		}
	}
	must(t, os.WriteFile(file, []byte(`{"file":{"inode":131,"born":1773353021520000000}}`+"\n"), 0o600))
	if !sentinelIsCopy(dir) {
		t.Error("the origin of another file counts as an original")
	}
}

func TestOriginShowsACopyWhereTheFileSystemCan(t *testing.T) {
	born, never := time.Unix(1773353021, 0), time.Unix(0, 0)
	for name, tc := range map[string]struct {
		stored, own conf.FileMark
		copied      bool
	}{
		"the same file":                  {conf.FileMark{Inode: 1, Born: born}, conf.FileMark{Inode: 1, Born: born}, false},
		"a copy":                         {conf.FileMark{Inode: 1, Born: born}, conf.FileMark{Inode: 1, Born: born.Add(1)}, true},
		"a copy without a creation time": {conf.FileMark{Inode: 1}, conf.FileMark{Inode: 2}, true},
		"a copy, created in 1970":        {conf.FileMark{Inode: 1, Born: never}, conf.FileMark{Inode: 2, Born: never}, true},
		"a restart in gVisor":            {conf.FileMark{Inode: 1, Born: never}, conf.FileMark{Inode: 2, Born: never}, false},
		"a copy into gVisor":             {conf.FileMark{Inode: 1, Born: born}, conf.FileMark{Inode: 1, Born: never}, true},
		"a copy out of gVisor":           {conf.FileMark{Inode: 1, Born: never}, conf.FileMark{Inode: 1, Born: born}, true},
	} {
		if got := idFrom(tc.stored).showsCopy(tc.own, strings.Contains(name, "gVisor")); got != tc.copied {
			t.Errorf("%s counts as a copy: %v", name, got)
		}
	}
}
