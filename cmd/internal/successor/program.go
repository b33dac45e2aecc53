package successor

import (
	"os"
	"os/exec"
	"path/filepath"
	"sync"
)

// Program returns the absolute path by which this process was started. Unlike os.Executable it
// leaves symbolic links unresolved, so it leads to the new release after an upgrade has changed one.
// The first call must precede any change of the links or of the working directory.
func Program() (string, error) { return program() }

var program = sync.OnceValues(func() (string, error) {
	path, _ := exec.LookPath(os.Args[0])
	if dir, err := os.Getwd(); err == nil && !filepath.IsAbs(path) {
		path = dir + "/" + path // filepath.Join would resolve ".." without regard to links
	}
	named, _ := os.Stat(path)
	running, _ := os.Stat("/proc/self/exe")
	if !os.SameFile(named, running) { // os.Args[0] is arbitrary and need not name this executable
		return os.Executable()
	}
	return path, nil
})
