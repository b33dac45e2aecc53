package reach

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/cmd/internal/serve"
	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
)

func TestUnitDir(t *testing.T) {
	for name, c := range map[string]struct{ text, running, want string }{
		"not set":           {`#dir = "disk"`, "", "data"},
		"relative":          {`dir = "disk" # comment`, "", "disk"},
		"absolute":          {`dir = 'HOME/disk/'`, "", "disk"},
		"among mistakes":    {"maxmemory = 4gb\ndir = \"disk\"\n[", "", "disk"},
		"under a table":     {"[node]\ndir = \"disk\"", "", "data"},
		"not restarted yet": {`dir = "disk"`, "data", "data"},
		"both run":          {`dir = "disk"`, "data disk", "disk"},
		"never used":        {`dir = "new"`, "", "data"},
		"waits for peers":   {`dir = "new"`, "new", "new"},
	} {
		t.Run(name, func(t *testing.T) {
			home := t.TempDir()
			file, used := filepath.Join(home, "holdfast.toml"), serve.File(filepath.Join(home, "disk"), conf.Proxy)
			text := strings.ReplaceAll(c.text, "HOME", home)
			if err := errors.Join(os.WriteFile(file, []byte(text), 0o600), os.MkdirAll(filepath.Dir(used), 0o700), os.WriteFile(used, nil, 0o600)); err != nil {
				t.Fatal(err)
			}
			for dir := range strings.FieldsSeq(c.running) {
				lock, err := supervise.LockDir(t.Context(), filepath.Join(home, dir))
				if err != nil {
					t.Fatal(err)
				}
				defer lock.Close()
			}
			if got := unitDir(file, home); got != filepath.Join(home, c.want) {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}
