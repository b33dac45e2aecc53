package sim

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/cmd/internal/sim/overlay"
)

var coverage = flag.String("coverage", "", "record the statements that the seeds reach in this absolute `directory`, for go tool covdata")

// coveredPackages keep the promise through a failover. Go writes no counters unless the main package is among them.
var coveredPackages = []string{
	"./backend/internal/repl", "./backend/internal/repl/replycache", "./election/internal/failover", "./proxy/internal/engine", "./cmd/internal/sim/day",
}

// copyModule moves the overlay's changes to this module into a copy of it, and returns the copy's root. Go's cover tool
// does not see overlays.
func copyModule(t *testing.T, o overlay.Overlay) string {
	from, to := moduleRoot(t), t.TempDir()
	for _, dir := range []string{"backend", "cmd", "conf", "election", "proxy"} {
		must(t, os.CopyFS(filepath.Join(to, dir), os.DirFS(filepath.Join(from, dir))))
	}
	for _, file := range []string{"go.mod", "go.sum"} {
		must(t, os.Symlink(filepath.Join(from, file), filepath.Join(to, file)))
	}
	for path, text := range o {
		if name, ok := strings.CutPrefix(path, from+"/"); ok {
			must(t, os.WriteFile(filepath.Join(to, name), []byte(text), 0o600))
		}
	}
	return to
}
