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

// Files are the data files of a node that has both kinds.
type Files struct {
	Snapshot string // path of the snapshot
	Log      *aof.Dir
	Promised uint64                    // the epoch that the node has promised; 0: it has no group
	Watch    func(io.Reader) io.Reader // everything is read through it, for progress and cancellation
}

// Choose reports whether the node must load the snapshot and then write a new base for the log. It
// changes neither, so the choice is the same after a crash until that base is committed.
func (f Files) Choose(logger *slog.Logger) (useSnapshot bool, err error) {
	snapshot, err := f.readSnapshot()
	if err != nil {
		logger.Warn("Ignoring the snapshot, which cannot be read, and loading the append-only file", "err", err)
		return false, nil
	}
	log, err := f.readLog()
	if err != nil {
		return false, nil // loading the log fails at the same place, and says how to repair it
	}
	dir, logDir := filepath.Dir(f.Snapshot), filepath.Dir(f.Log.ManifestName())
	switch {
	case snapshot.supersedes(log, f.Promised):
		kept := unusedDir(dir, "aof", log.modified)
		logger.Warn(fmt.Sprintf("Loading %s, which is later than the append-only file. Keeping the stale files of %s in %s: "+
			"delete that when the data is as you expect", f.Snapshot, logDir, kept))
		return true, preserve(kept, append(f.Log.Paths(), f.Log.ManifestName())...)
	case snapshot.isRedundant(log):
		logger.Info(fmt.Sprintf("Loading the append-only file. To restore %s instead, move %s away before the start", f.Snapshot, logDir))
	default:
		kept := unusedDir(dir, "rdb", snapshot.modified)
		logger.Warn(fmt.Sprintf("Loading the append-only file, since %s has other data that is not provably later. Keeping it in %s. "+
			"To restore it, stop the node, copy it back and move %s away", f.Snapshot, kept, logDir))
		return false, preserve(kept, f.Snapshot)
	}
	return false, nil
}

// unusedDir names the directory for files that were not loaded. The name has their time, so repeated
// starts preserve them once.
func unusedDir(dir, kind string, modified time.Time) string {
	return filepath.Join(dir, "unused-"+kind+"-"+modified.UTC().Format("20060102-150405.000"))
}

// preserve durably links files into dir, which takes neither time nor space. It copies them where the
// file system cannot link them.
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
		return fmt.Errorf("cannot keep the unused files in %s: %w. Make room, or move %v away", dir, err, files)
	}
	return nil
}

func linkOrCopy(from, to string) error {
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
