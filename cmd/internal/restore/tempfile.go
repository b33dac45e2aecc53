package restore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

const tempPrefix = ".holdfast-restore-"

// NamedTempFile creates a file with an absolute name in the temporary directory, or else in the working
// directory: the container image has no /tmp. The caller removes it.
func NamedTempFile() (*os.File, error) {
	dir, _ := filepath.Abs(os.TempDir()) // if it fails, the empty name stands for the same directory
	file, err := os.CreateTemp(dir, tempPrefix)
	if err == nil {
		return file, nil
	}
	if here, errHere := os.Getwd(); errHere == nil {
		if file, errHere = os.CreateTemp(here, tempPrefix); errHere == nil {
			return file, nil
		}
	}
	return nil, fmt.Errorf("%w. Set TMPDIR to a writable directory", err)
}

// TempFile is like NamedTempFile for a file without a name. Nobody else can change it, and no exit leaves
// it behind.
func TempFile() (*os.File, error) {
	file, err := NamedTempFile()
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// LeftTempFiles returns the files that NamedTempFile has created in the temporary directory for this user.
func LeftTempFiles() (names []string) {
	all, _ := filepath.Glob(filepath.Join(os.TempDir(), tempPrefix+"*")) // a bad pattern matches nothing
	for _, name := range all {
		if info, err := os.Lstat(name); err == nil && int(info.Sys().(*syscall.Stat_t).Uid) == os.Geteuid() {
			names = append(names, name)
		}
	}
	return names
}
