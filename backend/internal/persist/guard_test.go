package persist

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"holdfast/backend/internal/format/aof"
)

// However the node has written a file, it may later remove it only if no other program has copied a file onto it.
func TestGuardRemovesOnlyTheNodesOwnContent(t *testing.T) {
	appendTo := func(g *guardedDisk, path string) (aof.File, error) {
		f, _, err := g.Append(path)
		return f, err
	}
	for way, open := range map[string]func(g *guardedDisk, path string) (aof.File, error){
		"created":  (*guardedDisk).Create,
		"appended": appendTo,
		"renamed while open": func(g *guardedDisk, path string) (aof.File, error) {
			f, err := g.Create(path + ".temp")
			return f, errors.Join(err, g.Rename(path+".temp", path))
		},
		"repaired": func(g *guardedDisk, path string) (aof.File, error) {
			if err := errors.Join(g.Truncate(path, 2), g.WriteAgain(path)); err != nil {
				return nil, err
			}
			return appendTo(g, path)
		},
	} {
		for _, overwritten := range []string{"never", "while open", "after its close"} {
			t.Run(way+", overwritten "+overwritten, func(t *testing.T) {
				must := func(err error) {
					t.Helper()
					if err != nil {
						t.Fatal(err)
					}
				}
				dir, vacated := t.TempDir(), false
				path := filepath.Join(dir, "appendonly.aof.1.incr.aof")
				overwrite := func(when string) {
					if when == overwritten {
						must(os.WriteFile(path, []byte("the content of another file"), 0o600))
					}
				}
				must(os.WriteFile(path, []byte("loaded"), 0o600))
				g := guardDisk(aof.OS, dir, "appendonly.aof", func(string) error { vacated = true; return nil })

				f, err := open(g, path)
				must(err)
				_, err = f.Write([]byte("own"))
				must(err)
				overwrite("while open")
				must(f.Close())
				overwrite("after its close")

				if must(g.Remove(path)); vacated != (overwritten != "never") {
					t.Errorf("the file was set aside: %t", vacated)
				}
			})
		}
	}
}
