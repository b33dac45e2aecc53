package persist

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"holdfast/backend/internal/format/aof"
	"holdfast/conf"
)

// unusedPrefix begins the name of every directory in which a node keeps data that it does not use.
const unusedPrefix = "unused-"

// unusedDir returns the directory in which to preserve data files that were not loaded. Its name
// contains the files' modification time, so repeated starts do not create more copies.
func unusedDir(dir, kind string, modified time.Time) string {
	return filepath.Join(dir, unusedPrefix+kind+"-"+modified.UTC().Format("20060102-150405.000"))
}

// ReplacedDir returns the directory in which to preserve the data that a full resync replaces. Its name
// contains the data's replication position, so repeated attempts do not create more copies.
func ReplacedDir(dir, id string, offset uint64) string {
	return filepath.Join(dir, fmt.Sprintf("%sdata-%.12s-%d", unusedPrefix, id, offset))
}

// unusedDirs returns the directories in dir that hold preserved files.
func unusedDirs(dir string) (paths []string) {
	entries, _ := os.ReadDir(dir) // the disk check reports a directory that cannot be read
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), unusedPrefix) {
			continue
		}
		path := filepath.Join(dir, e.Name())
		if files, _ := os.ReadDir(path); len(files) > 0 {
			paths = append(paths, path)
		}
	}
	return paths
}

// preserveSnapshot preserves a snapshot that the node has not loaded, and returns the directory.
func preserveSnapshot(file string, modified time.Time) (string, error) {
	kept := unusedDir(filepath.Dir(file), "rdb", modified)
	return kept, preserve(kept, file)
}

// preserve creates durable hard links to files in dir, which is fast and takes no extra space. It
// copies a file that cannot be linked.
func preserve(dir string, files ...string) error {
	err := aof.OS.MkdirAll(dir)
	for _, file := range files {
		if err == nil {
			err = linkOrCopy(file, filepath.Join(dir, filepath.Base(file)))
		}
	}
	if err == nil {
		err = errors.Join(conf.SyncDir(dir), conf.SyncDir(filepath.Dir(dir)))
	}
	if err != nil {
		return fmt.Errorf("cannot preserve the unused files in %s: %w. Free some disk space, or move %v away", dir, err, files)
	}
	return nil
}

func linkOrCopy(from, to string) error {
	from, err := filepath.EvalSymlinks(from) // os.Link would link a symbolic link itself
	if err != nil {
		return err
	}
	if err := os.Link(from, to); err == nil || errors.Is(err, fs.ErrExist) {
		return nil
	}
	return copyFile(from, to)
}

func copyFile(from, to string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	return conf.ReplaceFile(to, 0o600, func(temp *os.File) error {
		_, err := io.Copy(temp, source)
		return err
	})
}
