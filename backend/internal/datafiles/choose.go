package datafiles

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"holdfast/backend/internal/aof"
	"holdfast/conf"
)

// Files describes the data files of a node that has both a snapshot and append-only files.
type Files struct {
	Snapshot string // path of the snapshot
	Log      *aof.Dir
	Promised uint64                    // highest epoch that the node has accepted from its sentinels (each new master starts a higher one); 0 outside a group
	Watch    func(io.Reader) io.Reader // wraps every reader, for progress reports and cancellation
}

// Choose reports whether the node must load the snapshot instead of the append-only files, and then
// rewrite those files. Choose modifies neither, so after a crash it makes the same choice again until
// the rewrite is committed.
func (f Files) Choose(logger *slog.Logger) (useSnapshot bool, err error) {
	snapshot, err := f.readSnapshot()
	if err != nil {
		logger.Warn("Ignoring the snapshot, which cannot be read, and loading the append-only file", "err", err)
		return false, nil
	}
	log, err := f.readLog()
	if err != nil {
		return false, nil // loading the append-only files will hit the same error and explain how to repair them
	}
	dir, logDir := filepath.Dir(f.Snapshot), filepath.Dir(f.Log.ManifestName())
	switch {
	case snapshot.supersedes(log, f.Promised):
		kept := unusedDir(dir, "aof", log.modified)
		logger.Warn(fmt.Sprintf("Loading %s, which is newer than the append-only file. Keeping the stale files of %s in %s: "+
			"delete that directory after you have verified the data", f.Snapshot, logDir, kept))
		return true, preserve(kept, append(f.Log.Paths(), f.Log.ManifestName())...)
	case snapshot.isRedundant(log):
		logger.Info(fmt.Sprintf("Loading the append-only file. To restore %s instead, move %s away before starting the node", f.Snapshot, logDir))
	default:
		kept := unusedDir(dir, "rdb", snapshot.modified)
		logger.Warn(fmt.Sprintf("Loading the append-only file: %s has different data, but is not provably newer. Keeping it in %s. "+
			"To restore it, stop the node, copy it back and move %s away", f.Snapshot, kept, logDir))
		return false, preserve(kept, f.Snapshot)
	}
	return false, nil
}

// unusedDir returns the directory in which to preserve data files that were not loaded. Its name
// contains the files' modification time, so repeated starts do not create more copies.
func unusedDir(dir, kind string, modified time.Time) string {
	return filepath.Join(dir, "unused-"+kind+"-"+modified.UTC().Format("20060102-150405.000"))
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
		err = errors.Join(aof.OS.SyncDir(dir), aof.OS.SyncDir(filepath.Dir(dir)))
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
