// Package sources ties the cached result of a test to the sources of a program that the test builds.
package sources

import (
	"io/fs"
	"os"
	"path/filepath"
)

// DependOn makes go test discard the running test's cached result when the module in root changes. Such a test does
// not import the program, but go test also tracks the files and directories that a running test reads.
func DependOn(root string) {
	os.Stat(filepath.Join(root, "go.mod"))
	for _, dir := range []string{"backend", "cmd", "conf", "election", "proxy"} {
		filepath.WalkDir(filepath.Join(root, dir), func(string, fs.DirEntry, error) error { return nil })
	}
}
