package persist

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"holdfast/backend/internal/datadir"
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
	return filepath.Join(dir, fmt.Sprintf("%s%.12s-%d", replacedPrefix, id, offset))
}

const replacedPrefix = unusedPrefix + "data-"

func countReplaced(dir string) int { return countUnused(dir, replacedPrefix) }

func countUnused(dir, prefix string) (count int) {
	for _, path := range unusedDirs(dir) {
		if strings.HasPrefix(filepath.Base(path), prefix) {
			count++
		}
	}
	return count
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

// moveAside durably moves a file into dir, which has no file of that name. It renames where it can, because another user
// may own the file, or still be writing it. If the file cannot be moved, nothing stays in dir, so retries take no space.
func moveAside(dir, path string) error {
	if err := aof.OS.MkdirAll(dir); err != nil {
		return err
	}
	defer os.Remove(dir) // only if it is empty
	if err := conf.SyncDir(filepath.Dir(dir)); err != nil {
		return err
	}
	kept := filepath.Join(dir, filepath.Base(path))
	if info, err := os.Lstat(path); err != nil || !info.Mode().IsRegular() { // a relative symbolic link would break
		return moveContent(path, kept)
	}
	switch err := os.Rename(path, kept); {
	case errors.Is(err, syscall.EXDEV):
		return moveContent(path, kept)
	case err != nil:
		return err
	}
	return errors.Join(conf.SyncDir(dir), conf.SyncDir(filepath.Dir(path)))
}

// moveContent moves a file without a rename. It gives up if the file changes meanwhile.
func moveContent(from, to string) error {
	before := datadir.StampOf(from)
	err := errors.Join(linkOrCopy(from, to), conf.SyncDir(filepath.Dir(to)))
	if err == nil && !before.SameVersion(datadir.StampOf(from)) {
		err = errors.New("another program is writing it")
	}
	if err == nil {
		err = os.Remove(from)
	}
	if err != nil && datadir.StampOf(from).Exists() {
		_ = os.Remove(to) // if it stays, it only wastes space
	}
	return err
}

// asideDirs names the directories for foreign files, so that those which came together stay together. It is safe for
// concurrent use.
type asideDirs struct {
	mu    sync.Mutex
	began time.Time // when the first file of the latest set was found
}

// maxAside is how many directories of one kind there may be for foreign files. A program that keeps replacing a file
// would otherwise fill the disk.
const maxAside = 32

// choose returns a directory in root that has no file of the given name yet. It fails if that would be one too many.
func (a *asideDirs) choose(root, kind, name string) (string, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if time.Since(a.began) > time.Minute {
		a.began = time.Now()
	}
	for statOrNil(filepath.Join(unusedDir(root, kind, a.began), name)) != nil {
		a.began = a.began.Add(time.Millisecond)
	}
	dir, prefix := unusedDir(root, kind, a.began), unusedPrefix+kind+"-"
	if count := countUnused(root, prefix); count >= maxAside && statOrNil(dir) == nil {
		return "", fmt.Errorf("%s already has %d directories %s*. Stop the program that replaces the file, and move them away", root, count, prefix)
	}
	return dir, nil
}
