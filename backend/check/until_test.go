package check_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/backend/check"
	"holdfast/backend/internal/rdb"
)

// A truncation at second 20 must fail unless the timestamps show that nothing later remains.
func TestUntilNeedsTimestamps(t *testing.T) {
	t.Parallel()
	set, ping := string(commands("SET a 1")), string(commands("PING"))
	for name, c := range map[string]struct {
		created int64
		log     string
		want    string // a part of the error
		cut     bool
	}{
		"none":                   {10, set, "no timestamps", false},
		"on too late":            {10, set + "#TS:21\r\n" + set, "no timestamps", false},
		"on in time":             {10, set + "#TS:20\r\n" + set + "#TS:21\r\n" + set, "", true},
		"off for a while":        {10, "#TS:11\r\n" + set + "#UNTIMED\r\n" + set + "#TS:30\r\n" + set, "no timestamps", false},
		"off after a restart":    {10, "#TS:11\r\n" + set + "#HF:" + strings.Repeat("a", 40) + ":27:0\r\n" + set, "no timestamps", false},
		"before the base":        {21, "#TS:22\r\n" + set, "nothing before", false},
		"before an only base":    {21, "", "nothing before", false},
		"before the first write": {10, ping + "#TS:22\r\n" + set, "", true},
		"right after the base":   {10, "#TS:22\r\n" + set, "", true},
		"after the end":          {10, "#TS:11\r\n" + set + ping, "", false},
	} {
		dir := t.TempDir()
		logs := filepath.Join(dir, "logs")
		if err := os.Mkdir(logs, 0o700); err != nil {
			t.Fatal(err)
		}
		base := rdb.NewWriter(false)
		base.Header(rdb.Info{Created: c.created})
		write(t, filepath.Join(dir, "epoch"), []byte(`{"group":"g"}`))
		write(t, filepath.Join(logs, "a.1"), base.Seal(base.Take(rdb.Piece{}), true))
		write(t, filepath.Join(logs, "a.2"), []byte(c.log))
		manifest := write(t, filepath.Join(logs, "a.manifest"), []byte("file a.1 seq 1 type b\nfile a.2 seq 1 type i\n"))
		r, err := check.AOF(manifest, check.AOFOptions{Until: 20})
		if (err != nil) != (c.want != "") || err != nil && (!errors.Is(err, check.ErrNotCut) || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
		if (r.Kept != "") != c.cut || (r.Member == dir) != c.cut {
			t.Errorf("%s: kept %q, member %q", name, r.Kept, r.Member)
		}
	}
}
