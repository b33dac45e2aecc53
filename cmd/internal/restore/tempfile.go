package restore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// NamedTempFile creates a file with an absolute name in the temporary directory, or else in the working
// directory: the container image has no /tmp. The caller removes it.
func NamedTempFile() (*os.File, error) {
	const pattern = ".holdfast-restore-"
	dir, _ := filepath.Abs(os.TempDir()) // if it fails, the empty name stands for the same directory
	file, err := os.CreateTemp(dir, pattern)
	if err == nil {
		return file, nil
	}
	if here, errHere := os.Getwd(); errHere == nil {
		if file, errHere = os.CreateTemp(here, pattern); errHere == nil {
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
