package conf

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// WriteAtomic replaces a file so that a crash leaves either the old or the new content. It writes and
// syncs a temporary file in the same directory, renames it to the target, and syncs the directory to
// make the rename durable.
func WriteAtomic(file string, data []byte, mode os.FileMode) error {
	return ReplaceFile(file, mode, func(temp *os.File) error {
		_, err := temp.Write(data)
		return err
	})
}

// ReplaceFile is like WriteAtomic, but calls the write function to fill the temporary file. The
// content can thus depend on the file's inode, which the rename preserves.
func ReplaceFile(file string, mode os.FileMode, write func(temp *os.File) error) error {
	dir := filepath.Dir(file)
	temp, err := os.CreateTemp(dir, "."+filepath.Base(file)+"-*")
	if err != nil {
		return fmt.Errorf("writing %s: %w", file, err)
	}
	err = errors.Join(write(temp), temp.Chmod(mode), temp.Sync(), temp.Close())
	if err == nil {
		err = os.Rename(temp.Name(), file)
	}
	if err != nil {
		os.Remove(temp.Name())
		return fmt.Errorf("writing %s: %w", file, err)
	}
	return SyncDir(dir)
}

// SyncDir makes file creations, renames and removals in dir durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
